import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { parseVersion } from "../../model/k0s-version";
import { upgradeTarget } from "../../model/upgrade";
import { markerOf } from "../state/identity";
import { installedVersion, type VersionChange } from "./plan-upgrade";
import { refuse, type Refusal } from "./refusal";

export interface Rollback extends VersionChange {
    readonly kind: "rollback";
    /**
     * The checksums, by path, of the executables that the old k0s extracted. If they still match, the new version never
     * ran. Undefined for a rollback within one minor version, which needs no such proof because etcd, the API server
     * and containerd keep their data formats.
     */
    readonly expectedChecksums: Readonly<Record<string, string>> | undefined;
}

/** Decides whether an unfinished upgrade is undone because the program no longer asks for it (safety.md 26). */
export function planRollback(
    host: HostFacts,
    inputs: Pick<NodeInputs, "role" | "upgrade" | "k0s">,
): Rollback | Refusal | undefined {
    // An unfinished upgrade is recorded in pulumi-mke's marker file on the host. `origin` is the state before it.
    const record = markerOf(host)?.operation;
    const origin = record?.kind === "upgrade" ? record.origin : undefined;
    const from = installedVersion(host);
    const binary = host.units[nodeKindOf(inputs.role)]?.args[0];
    if (origin === undefined || from === undefined || binary === undefined || from === origin.version) return undefined;
    const isRunning = host.status.state === "answers";
    // A running k0s is rolled back only with `upgrade: "in-place"`.
    const desiredVersion = isRunning ? upgradeTarget(inputs) : (inputs.k0s.version ?? origin.version);
    if (desiredVersion !== origin.version) return undefined;
    const change = { kind: "rollback", from, to: origin.version, binary } as const;
    if (parseVersion(from)?.minor === parseVersion(change.to)?.minor)
        return { ...change, expectedChecksums: undefined };
    const { executables } = origin;
    if (isRunning) return refuseRollback(change, `k0s ${from} has already started`);
    return executables === undefined
        ? refuseRollback(change, `nothing proves that k0s ${from} never started`)
        : { ...change, expectedChecksums: executables };
}

export function refuseRollback({ from, to }: VersionChange, reason: string): Refusal {
    return {
        ...refuse(`${reason}, so its data may be unreadable for ${to}`, [], "upgrade-failed"),
        stage: "rolling back the upgrade",
        advice: `Set \`k0s.version\` to ${from} again, with \`upgrade: "in-place"\`, fix the cause and run \`pulumi up\`; or replace the node.`,
    };
}
