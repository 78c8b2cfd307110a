import type { HostFacts } from "../../model/host";
import { kindOf, type NodeInputs } from "../../model/inputs";
import { minorOf } from "../../model/k0s-version";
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
    readonly untouched: Readonly<Record<string, string>> | undefined;
}

/** Decides whether an unfinished upgrade is undone because the program no longer asks for it (safety.md 26). */
export function planRollback(
    host: HostFacts,
    inputs: Pick<NodeInputs, "role" | "upgrade" | "k0s">,
): Rollback | Refusal | undefined {
    const record = markerOf(host)?.operation;
    const origin = record?.kind === "upgrade" ? record.origin : undefined;
    const from = installedVersion(host);
    const binary = host.units[kindOf(inputs.role)]?.args[0];
    if (origin === undefined || from === undefined || binary === undefined || from === origin.version) return undefined;
    const isRunning = host.status.state === "answers";
    // A running k0s is rolled back only with `upgrade: "in-place"`.
    const wanted = isRunning ? upgradeTarget(inputs) : (inputs.k0s.version ?? origin.version);
    if (wanted !== origin.version) return undefined;
    const change = { kind: "rollback", from, to: origin.version, binary } as const;
    if (minorOf(from)?.minor === minorOf(change.to)?.minor) return { ...change, untouched: undefined };
    const { executables } = origin;
    if (isRunning) return refuseRollback(change, `k0s ${from} has already started`);
    return executables === undefined
        ? refuseRollback(change, `nothing proves that k0s ${from} never started`)
        : { ...change, untouched: executables };
}

export function refuseRollback({ from, to }: VersionChange, why: string): Refusal {
    return {
        ...refuse(`${why}, so its data may be unreadable for ${to}`, [], "upgrade-failed"),
        stage: "rolling back the upgrade",
        advice: `Set \`k0s.version\` to ${from} again, with \`upgrade: "in-place"\`, fix the cause and run \`pulumi up\`; or replace the node.`,
    };
}
