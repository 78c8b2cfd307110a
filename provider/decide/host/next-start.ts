/**
 * Finds the reasons why a node would not come back from a reboot as it is now. k0s reads its service, its binary, k0s.yaml
 * and its keys only when it starts, so the node looks healthy until then.
 */
import { shortList } from "../../basics/text";
import { changedFlagNames, joinFlagValues, lastFlagValue } from "../../model/machine/flags";
import type { Drift } from "../../model/drift";
import type { HostFacts, UnitFacts } from "../../model/host";
import { VERSION_REQUIRING_JOIN_TOKEN } from "../../model/versions/k0s-version";
import { findOtherVersion, type StartFault, type StartProblem } from "../../model/machine/next-start";
import { ownershipMarkerOf } from "../identity/identity";
import { isActiveOrActivating, k0sUnitOf } from "../identity/scenario";
import { findDifferingFlags } from "../declared/flags";
import { REGISTRATION_FLAGS } from "./unit-flags";

/** k0s reads these only when the node joins, so they are edited without a restart. */
const JOIN_FLAGS = [...REGISTRATION_FLAGS, "--token-file"];

/** `knownVersions`: see `StartRepair`. A flag that differs from `installFlags` is drift of its own, and is left out. */
export function findStartProblems(
    host: HostFacts,
    knownVersions: readonly string[] = [],
    installFlags: readonly string[] = [],
): StartProblem[] {
    const unit = k0sUnitOf(host);
    if (unit === undefined) return [];
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    const faults = (host.nextStart?.faults ?? []).map((fault) => ({ ...fault, drift: faultDrift(fault) }));
    // A stopped service is drift of its own, and is enabled when it is started.
    const isDisabled =
        !unit.enabled && isActiveOrActivating(unit) && !faults.some(({ kind }) => kind.startsWith("unit-"));
    const problemsOf = (kind: StartProblem["kind"], drift: Drift | undefined): StartProblem[] =>
        drift === undefined ? [] : [{ kind, drift }];
    return [
        ...faults,
        ...problemsOf("disabled", isDisabled ? { kind: "disabled", subject: service } : undefined),
        ...problemsOf("other-version", otherVersionDrift(host, unit, knownVersions)),
        ...problemsOf("other-flags", otherFlagsDrift(host, unit, service, installFlags)),
        ...problemsOf("join-state", lostJoinStateDrift(host, unit)),
    ];
}

/** True if pulumi-mke must not start k0s or reboot the host. Edited flags may be what the restart is meant to apply. */
export function preventsStart({ kind }: StartProblem): boolean {
    return kind !== "disabled" && kind !== "other-flags" && kind !== "join-state";
}

function faultDrift({ kind, path }: StartFault): Drift {
    return { kind, subject: path };
}

function otherVersionDrift(host: HostFacts, { args }: UnitFacts, knownVersions: readonly string[]): Drift | undefined {
    const accepted = host.status.state === "responding" ? [host.status.version] : knownVersions;
    const version = findOtherVersion(host.nextStart, ownershipMarkerOf(host)?.operation?.kind, accepted);
    const [[path = ""], [current]] = [args, accepted];
    if (version === "") return { kind: "binary-broken", subject: path };
    return version && current ? { kind: "other-version", subject: path, actual: version, desired: current } : undefined;
}

function otherFlagsDrift(
    host: HostFacts,
    { args }: UnitFacts,
    service: string,
    installFlags: readonly string[],
): Drift | undefined {
    const { runningArgs } = host.nextStart ?? {};
    // A change of settings rewrites the service before it restarts k0s.
    if (runningArgs === undefined || ownershipMarkerOf(host)?.operation !== undefined) return undefined;
    // Only the init system knows the result of a wrapper, a variable, a specifier or a continued line.
    if (args[1] !== runningArgs[1] || args.some((arg) => /[$%]|\\$/.test(arg))) return undefined;
    const ignored = [...JOIN_FLAGS, ...findDifferingFlags(args, installFlags)];
    const names = changedFlagNames(joinFlagValues(runningArgs), joinFlagValues(args)).filter(
        (name) => !ignored.includes(name),
    );
    if (names.length === 0) return undefined;
    return { kind: "other-flags", subject: service, flags: shortList(names) };
}

/** The files that show k0s that its node has joined. */
function lostJoinStateDrift({ status, data, tokenFile }: HostFacts, { args }: UnitFacts): Drift | undefined {
    if (status.state !== "responding") return undefined;
    if (status.role === "controller") {
        const isLost = !data.etcdDatabase && data.etcdDirectories?.length === 0;
        return isLost ? { kind: "file-missing", subject: `${data.dir}/etcd/member/snap/db` } : undefined;
    }
    if (tokenFile === "token") return undefined;
    if (!data.kubeletConf) return { kind: "file-missing", subject: `${data.dir}/kubelet.conf` };
    const tokenPath = lastFlagValue(args, "--token-file");
    const needsToken = status.version === VERSION_REQUIRING_JOIN_TOKEN && tokenPath !== undefined;
    return needsToken ? { kind: "token-missing", subject: tokenPath, version: status.version } : undefined;
}
