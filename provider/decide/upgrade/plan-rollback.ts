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
    // The marker records an unfinished upgrade. The record's `origin` holds the k0s version and the checksums from
    // before that upgrade.
    const record = ownershipMarkerOf(host)?.operation;
    const origin = record?.kind === "upgrade" ? record.origin : undefined;
    // A killed run may have replaced the binary of a k0s that still runs. A restart for the settings must not start it.
    const hasOldProcess = host.status.state === "responding" && host.status.version === origin?.version;
    const from = hasOldProcess && mayRestart ? host.nextStart?.version : installedVersion(host);
    const binary = host.units[nodeKindOf(inputs.role)]?.args[0];
    if (origin === undefined || from === undefined || binary === undefined || from === origin.version) return undefined;
    const isRunning = host.status.state === "responding" && !hasOldProcess;
    // A running k0s is rolled back only if the program sets the old version, and permits upgrades. A k0s that
    // is down is rolled back if `k0s.version` is the old version or is unset.
    const desiredVersion = inputs.k0s.version ?? (isRunning ? undefined : origin.version);
    if (isRunning && inputs.upgrade === "never") return undefined;
    if (desiredVersion !== origin.version) return undefined;
    const change = { kind: "rollback", from, to: origin.version, binary } as const;
    if (hasOldProcess || haveSameMinor(from, change.to)) return { ...change, expectedChecksums: undefined };
    const { executables } = origin;
    if (isRunning) return refuseRollback(change, `k0s ${from} has already started`);
    return executables === undefined
        ? refuseRollback(change, `nothing proves that k0s ${from} never started`)
        : { ...change, expectedChecksums: executables };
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
    const [from, to] = [installedVersion(host), ownershipMarkerOf(host)?.operation?.origin?.version];
    if (from === undefined || to === undefined || from === to || host.status.state === "responding") return undefined;
    const k0s = haveSameMinor(from, to) ? { ...inputs.k0s, version: to } : inputs.k0s;
    return planRollback(host, { ...inputs, k0s }) ?? { kind: "needs-revert", from, to };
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
