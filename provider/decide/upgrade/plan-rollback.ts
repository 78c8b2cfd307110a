import type { HostFacts, UpgradeOrigin } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { haveSameMinor } from "../../model/versions/undrained-upgrade";
import { ownershipMarkerOf } from "../identity/identity";
import { installedVersion, type VersionChange } from "./plan-upgrade";
import { refuse, type Refusal } from "../plans/refusal";

/** Undoes an unfinished upgrade. `from` is the new k0s version, which is installed now. `to` is the old version. */
export interface Rollback extends VersionChange {
    readonly kind: "rollback";
    /**
     * The checksums, by path, of the executables that the old k0s extracted. If they still match, the new version never
     * ran. Undefined for a rollback within one minor version, which needs no such proof because etcd, the API server
     * and containerd keep their data formats.
     */
    readonly expectedChecksums: Readonly<Record<string, string>> | undefined;
}

/**
 * Decides whether to undo an unfinished upgrade (safety.md 26). For example, an upgrade from 1.35 to 1.36 fails on c1,
 * and the user sets `k0s.version` back to 1.35.
 *
 * Returns undefined if there is nothing to undo, or if the program does not ask for the old version. Refuses a rollback
 * across minor versions if the new version may have run, because the old version may be unable to read its data.
 */
export function planRollback(
    host: HostFacts,
    inputs: Pick<NodeInputs, "role" | "upgrade" | "k0s">,
    mayRestart = false,
): Rollback | Refusal | undefined {
    const upgrade = findUnfinishedUpgrade(host, inputs.role, mayRestart);
    return upgrade !== undefined && isReverted(upgrade, inputs) ? planUndo(upgrade) : undefined;
}

/** The upgrade has left k0s down, and only a revert of `k0s.version` permits its rollback. */
interface RevertNeeded extends Pick<Rollback, "from" | "to"> {
    readonly kind: "needs-revert";
}

/**
 * For a cluster's only controller, once k0s has had its time to start. A patch release is always rolled back, and a
 * minor version only after a revert. Returns undefined if no upgrade can be the cause.
 */
export function planLoneRollback(
    host: HostFacts,
    inputs: Pick<NodeInputs, "role" | "upgrade" | "k0s">,
): Rollback | Refusal | RevertNeeded | undefined {
    const upgrade = findUnfinishedUpgrade(host, inputs.role, false);
    if (upgrade?.responding !== "none") return undefined;
    const { from, to } = upgrade.change;
    const isPermitted = haveSameMinor(from, to) || isReverted(upgrade, inputs);
    return isPermitted ? planUndo(upgrade) : { kind: "needs-revert", from, to };
}

/** An upgrade that the marker records, and that has replaced the binary. */
interface UnfinishedUpgrade {
    /** The way back. */
    readonly change: VersionChange;
    readonly executables: UpgradeOrigin["executables"];
    /** Which version of k0s responds. */
    readonly responding: "old" | "new" | "none";
}

function findUnfinishedUpgrade(
    host: HostFacts,
    role: NodeInputs["role"],
    mayRestart: boolean,
): UnfinishedUpgrade | undefined {
    const record = ownershipMarkerOf(host)?.operation;
    if (record?.kind !== "upgrade" || record.origin === undefined) return undefined;
    const { version: to, executables } = record.origin;
    const { status } = host;
    const responding = status.state !== "responding" ? "none" : status.version === to ? "old" : "new";
    // A killed run may have replaced the binary of a k0s that still runs. A restart for the settings must not start it.
    const from = responding === "old" && mayRestart ? host.nextStart?.version : installedVersion(host);
    const binary = host.units[nodeKindOf(role)]?.args[0];
    if (from === undefined || binary === undefined || from === to) return undefined;
    return { change: { from, to, binary }, executables, responding };
}

/**
 * A new k0s that runs is rolled back only if the program sets the old version, and permits upgrades. Otherwise
 * `k0s.version` may be unset too.
 */
function isReverted({ change, responding }: UnfinishedUpgrade, inputs: Pick<NodeInputs, "upgrade" | "k0s">): boolean {
    const { version } = inputs.k0s;
    if (responding === "new") return version === change.to && inputs.upgrade !== "never";
    return version === change.to || version === undefined;
}

function planUndo({ change, executables, responding }: UnfinishedUpgrade): Rollback | Refusal {
    const { from, to } = change;
    if (responding === "old" || haveSameMinor(from, to))
        return { kind: "rollback", ...change, expectedChecksums: undefined };
    if (responding === "new") return refuseRollback(change, `k0s ${from} has already started`);
    return executables === undefined
        ? refuseRollback(change, `nothing proves that k0s ${from} never started`)
        : { kind: "rollback", ...change, expectedChecksums: executables };
}

/**
 * Whether an upgrade must record the checksums of `origin` now. Only a rollback across minor versions reads them, and
 * they prove nothing once another minor version has been installed.
 */
export function needsChecksums(origin: UpgradeOrigin, { from, to }: VersionChange): boolean {
    return (
        origin.executables === undefined && haveSameMinor(from, origin.version) && !haveSameMinor(to, origin.version)
    );
}

export function refuseRollback({ from, to }: VersionChange, reason: string): Refusal {
    return {
        ...refuse(`${reason}, so its data may be unreadable for ${to}`, [], { topic: "upgrade-failed" }),
        stage: "rolling back the upgrade",
        advice: `Set \`k0s.version\` to ${from} again, fix the cause and run \`pulumi up\`; or replace the node.`,
    };
}
