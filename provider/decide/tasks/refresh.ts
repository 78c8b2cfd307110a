import { defined } from "../../basics/defined";
import { printable } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { FoundOutputs, KnownNode, NodeStatus } from "../../model/outputs";
import { directoriesToStore } from "../host/layout";
import { differingFlags } from "../host/shared-flags";
import type { Repair } from "../plans/repair-plan";
import { serverInUse } from "../plans/stranded";
import { abandonedUpgrade } from "../state/abandoned-upgrade";
import { LIVENESS_RECHECK_SECONDS } from "../state/alive";
import { isOtherMachine } from "../state/identity";
import { memberOn } from "../state/member-on";
import { refuseRenamingRestart } from "../state/renamed";
import { warningsFor } from "../state/warnings";
import type { RepairAction } from "../tables/mending";
import type { Facts } from "./facts";
import { decideRepair } from "./update";

/** Drift has fixed wording, without times or reasons that vary, so that a second refresh finds nothing new. */
export const UNREACHABLE = "the host does not answer by SSH";
const OTHER_KEY = "the host shows a different SSH host key than expected: it may be another machine";

export type Drift = Pick<Repair, "drift" | "action" | "shouldRecheck" | "recheckSeconds">;

export function decideDrift(facts: Facts): Drift {
    const repair = decideRepair(facts);
    if (repair !== undefined) return repair;
    if (facts.otherHostKey !== true) return { drift: [UNREACHABLE], action: "fail", shouldRecheck: false };
    // Unless `connection.hostKey` pins the old key, the new key is accepted once the old node counts as dead. Recheck
    // until then.
    const shouldRecheck = facts.inputs.connection.hostKey === undefined;
    return { drift: [OTHER_KEY], action: "fail", shouldRecheck, recheckSeconds: LIVENESS_RECHECK_SECONDS };
}

export function refreshed<T extends FoundOutputs>(outs: T, facts: Facts, plan: Drift): T {
    const { host, cluster, inputs, requested } = facts;
    if (host === undefined) return withDrift(outs, "unreachable", plan.drift);
    const k0sVersion = host.status.state === "answers" ? host.status.version : outs.k0sVersion;
    const abandoned = abandonedUpgrade(cluster, requested, { ...facts, version: k0sVersion });
    const drift = abandoned === undefined ? plan.drift : [...plan.drift, abandoned];
    return {
        ...withDrift(outs, drift.length === 0 ? "ready" : "degraded", drift, plan.action),
        k0sVersion,
        ...defined({ apiServer: serverInUse(host) }),
        // A different machine may be another resource's controller. Storing its member ID would let a delete remove
        // that member.
        ...(!isOtherMachine(host, outs) && {
            ...provenMember(facts, host),
            directories: directoriesToStore(inputs, host),
        }),
    };
}

/**
 * The etcd member ID to store, which changes in a restore and may be missing from the state. Only the host's own
 * database or running etcd can prove it.
 */
function provenMember({ inputs, targetEtcd, cluster, peerAddress }: Facts, host: HostFacts): KnownNode {
    const member = inputs.role === "worker" ? undefined : memberOn(host, cluster, peerAddress);
    if (member === undefined) return {};
    const served = targetEtcd === undefined || "queryFailure" in targetEtcd ? undefined : targetEtcd;
    const isServed =
        served?.clusterId === cluster.helper.etcdClusterId && served.memberIds?.includes(member.id) === true;
    return host.data.etcdIds !== undefined || isServed ? { memberId: memberIdToHex(member.id), peerAddress } : {};
}

/** An unfinished join keeps its status, so that the next `up` resumes it. */
export function withDrift<T extends FoundOutputs>(
    outs: T,
    status: NodeStatus,
    drift: readonly string[],
    action?: RepairAction,
): T {
    if (outs.status === "joining") return outs;
    const sentences = drift.map(printable);
    const found = drift.length === 0 ? "ready" : sentences.join("; ");
    // A rebuild removes the node from the cluster, which the preview must show.
    return { ...outs, status, state: action === "rebuild" ? `rebuild: ${found}` : found, drift: sentences };
}

/**
 * Problems that are reported as warnings rather than drift. No update can repair them, and as drift they would make the
 * preview show a change for a working node.
 */
export function refreshWarnings({ host, cluster, inputs, state, nodeName }: Facts, { action }: Drift): string[] {
    const isOwn = host !== undefined && action !== "fail" && !isOtherMachine(host, state);
    const renamed = isOwn ? refuseRenamingRestart(host, nodeName) : undefined;
    const warnings = [...warningsFor(host, cluster), ...(renamed ? [`${renamed.what}. ${renamed.advice ?? ""}`] : [])];
    const { address, args: helperArgs = [] } = cluster.helper;
    const args = address === inputs.host ? undefined : host?.units.controller?.args;
    const flags = args === undefined ? [] : differingFlags(args, { helperArgs, installFlags: inputs.installFlags });
    const differing = `these flags must match on all controllers, but ${address} has different values: ${flags.join(", ")}`;
    return [...warnings, ...(flags.length === 0 ? [] : [differing])];
}
