/**
 * Computes a node's outputs and warnings for `pulumi refresh`, from the observed state of its host and cluster
 * (`Facts`). The `drift` output has one message for each way in which the node differs from a healthy node. Any message
 * there makes the next `pulumi up` update the node.
 */
import { formatMessage } from "../../basics/message";
import { omitUndefined } from "../../basics/omit-undefined";
import { formatList, printable } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import { type Drift, driftOf, otherDrift } from "../../model/drift";
import { describeDrift, summarizeDrift } from "../../model/drift-sentences";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { ObservedOutputs, KnownNode, NodeStatus } from "../../model/outputs";
import type { Impact } from "../../model/rollout/impact";
import { directoriesToStore } from "../host/layout";
import { differingSharedFlags } from "../host/shared-flags";
import type { Repair } from "../repair/repair-plan";
import { apiServerInUse } from "../api-access/stranded-workers";
import { abandonedUpgradeDrift } from "../upgrade/abandoned-upgrade";
import { LIVENESS_RECHECK_SECONDS } from "../dead-nodes/liveness";
import { isMachineOfNode, isOtherMachine } from "../identity/identity";
import { isErased } from "../identity/unclaimed-host";
import { findHostMember } from "../etcd/host-member";
import { refuseRestartIfRenamed } from "../identity/renamed-host";
import { apiServerFaults } from "../health/api-server";
import { certificateWarnings } from "../health/certificates";
import { processDrift } from "../host/processes";
import type { Facts, Plan } from "./facts";
import { decideRepair, predictRepairImpact } from "./update";
import { RETRY_TIMING } from "../../basics/retry-window";
import { statusOf } from "../dead-nodes/dead-nodes";
import { hasSeveralVoters, unsealedWarning } from "../host/seal";

/** Drift messages omit timestamps and error details. Otherwise, every refresh would show a changed `drift` output. */
export const UNREACHABLE_DRIFT = otherDrift("the host does not answer by SSH");
const RESET_DRIFT = otherDrift("the host has been reset");
const HOST_KEY_DRIFT = otherDrift("the host shows a different SSH host key than expected: it may be another machine");

/**
 * The drift messages, and the `action` that an update would take. The action "fail" means that the user must repair the
 * node manually. `shouldRecheck` means that the state may be transient, so the caller should observe it again.
 */
export type DriftDecision = Pick<Repair, "drift" | "reported" | "action" | "shouldRecheck" | "recheckSeconds"> &
    Pick<Plan, "briefOutage">;

export function decideDrift(facts: Facts): DriftDecision {
    const repair = withApiServerFault(decideRepair(facts), facts);
    if (repair !== undefined && facts.ghosts?.some(({ mayBeStarting }) => mayBeStarting) === true)
        return { ...repair, shouldRecheck: true, recheckSeconds: LIVENESS_RECHECK_SECONDS };
    // A controller's service is also inactive for a moment in a restart.
    if (repair?.action === "start" && facts.inputs.role !== "worker")
        return { ...repair, ...awaitUnlessDead(facts, "k0s is stopped, but ran a moment ago") };
    if (repair !== undefined) return repair;
    // `decideRepair` returns undefined only if SSH failed: the host is unreachable, or has an unexpected host key.
    if (facts.hasHostKeyMismatch !== true) return decideUnreachable(facts);
    // A new host key may mean that the machine was recreated. A confirmed key is accepted once the cluster shows that the
    // old machine's node is dead, so recheck until then. Waiting is pointless if `connection.hostKey` pins the old key.
    const shouldRecheck = facts.inputs.connection.hostKey === undefined && !isSupplanted(facts);
    return { drift: [HOST_KEY_DRIFT], action: "fail", shouldRecheck, recheckSeconds: LIVENESS_RECHECK_SECONDS };
}

/** The node is dead, and a host with another SSH host key has its address. */
function isSupplanted({ hasHostKeyMismatch, state, cluster }: Facts): boolean {
    return hasHostKeyMismatch === true && statusOf(state, cluster).livenessState === "dead";
}

function decideUnreachable(facts: Facts): DriftDecision {
    const decision = { drift: [UNREACHABLE_DRIFT], action: "fail", shouldRecheck: false } as const;
    if (facts.loginRejected === true) return decision;
    return { ...decision, ...awaitUnlessDead(facts, "SSH does not respond, but the node may be alive") };
}

/** A node that is not dead may only be restarting. Every refresh would wait for a blocked host, so the wait is short. */
function awaitUnlessDead({ state, cluster }: Facts, briefOutage: string): Partial<DriftDecision> {
    if (statusOf(state, cluster).livenessState === "dead") return {};
    return { shouldRecheck: true, recheckSeconds: Math.ceil(RETRY_TIMING.window / 3000), briefOutage };
}

/** Skips a controller whose other drift already explains the fault. An API server may have only just started. */
function withApiServerFault(repair: Repair | undefined, facts: Facts): Repair | undefined {
    const { host, cluster, peerAddress, failingApiChecks } = facts;
    const isWorking = repair?.action === "nothing" || repair?.action === "adopt";
    if (!isWorking || host?.units.controller === undefined || processDrift(host).length > 0) return repair;
    const faults = apiServerFaults(findHostMember(host, cluster, peerAddress), failingApiChecks);
    if (faults.length === 0) return repair;
    return { ...repair, reported: [...(repair.reported ?? []), ...faults], shouldRecheck: true };
}

export function refreshedOutputs<T extends ObservedOutputs>(outs: T, facts: Facts, decision: DriftDecision): T {
    const { host, cluster, inputs, requested } = facts;
    // The update rebuilds the node if the program confirms the new key, which a refresh cannot see.
    if (host === undefined)
        return withDrift(outs, "unreachable", decision.drift, isSupplanted(facts) ? "erase" : undefined);
    const k0sVersion = host.status.state === "responding" ? host.status.version : outs.k0sVersion;
    // It also counts as drift if an upgrade left the controllers on different k0s versions, and the program's inputs
    // (`requested`) would not finish that upgrade.
    const upgradeDrift = abandonedUpgradeDrift(cluster, requested, { ...facts, version: k0sVersion });
    const drift = upgradeDrift === undefined ? decision.drift : [...decision.drift, upgradeDrift];
    const predictImpact = (): Impact | undefined =>
        decision.action === "rebuild" ? "erase" : predictRepairImpact(facts);
    return {
        ...(drift.length === 0 ? withDrift(outs, "ready", []) : withDrift(outs, "degraded", drift, predictImpact())),
        k0sVersion,
        reported: outs.status === "joining" ? undefined : decision.reported,
        ...omitUndefined({ apiServer: apiServerInUse(host) }),
        // The address may now belong to a different machine, which may be another resource's controller. If that
        // machine's member ID were stored here, deleting this resource would remove the wrong etcd member.
        ...(!isOtherMachine(host, outs) && {
            ...verifiedMemberOutputs(facts, host),
            directories: directoriesToStore(inputs, host),
        }),
    };
}

/**
 * The outputs of a refresh that reached no controller. They keep what the host alone shows: a restore on a new machine
 * may have downgraded or reset a worker, and the next preview is based on the stored version and drift.
 */
export function uncheckedOutputs<T extends ObservedOutputs & Pick<NodeInputs, "role">>(
    outs: T,
    host: HostFacts | undefined,
): T {
    const drift = [driftOf("unchecked")];
    if (host !== undefined && outs.role === "worker" && isErased(host, outs))
        return { ...withDrift(outs, "unreachable", [...drift, RESET_DRIFT], "erase"), k0sVersion: undefined };
    const unchecked = withDrift(outs, "unreachable", drift);
    if (host?.status.state !== "responding" || !isMachineOfNode(host, outs)) return unchecked;
    return { ...unchecked, k0sVersion: host.status.version };
}

/**
 * Returns a controller's current etcd member ID and peer address. The stored ID may be missing, or outdated after a
 * restore from a backup. Returns no outputs unless the host itself confirms the ID.
 */
function verifiedMemberOutputs({ inputs, targetEtcd, cluster, peerAddress }: Facts, host: HostFacts): KnownNode {
    const member = inputs.role === "worker" ? undefined : findHostMember(host, cluster, peerAddress);
    if (member === undefined) return {};
    const runningEtcd = targetEtcd === undefined || "queryFailure" in targetEtcd ? undefined : targetEtcd;
    const isListedByRunningEtcd =
        runningEtcd?.clusterId === cluster.helperController.etcdClusterId &&
        runningEtcd.memberIds?.includes(member.id) === true;
    // The host can confirm the member ID in two ways:
    // - Its etcd database on disk was readable (`etcdIds`). `findHostMember` has then used the ID from that database.
    // - Its running etcd (`targetEtcd`) belongs to this cluster and lists the member that was found by address.
    const isConfirmed = host.data.etcdIds !== undefined || isListedByRunningEtcd;
    return isConfirmed ? { memberId: memberIdToHex(member.id), peerAddress } : {};
}

/**
 * Sets the outputs `status`, `drift` and `state`, a one-line summary for the user. A node with an unfinished join keeps
 * its outputs, because the status "joining" makes the next `pulumi up` resume the join.
 */
export function withDrift<T extends ObservedOutputs>(
    outs: T,
    status: NodeStatus,
    entries: readonly Drift[],
    impact?: Impact,
): T {
    if (outs.status === "joining") return outs;
    const drift = entries.map(({ impact: _, ...entry }): Drift => ({
        ...entry,
        stored: printable(describeDrift(entry)),
        ...(impact && { impact }),
    }));
    return { ...outs, status, state: drift.length === 0 ? "ready" : summarizeDrift(drift), drift };
}

/**
 * Problems that are reported as warnings rather than drift. No update can repair them, and as drift they would make the
 * preview show a change for a working node.
 */
export function refreshWarnings(facts: Facts, { action }: DriftDecision): string[] {
    const { host, cluster, state, nodeName } = facts;
    const isManagedHost = host !== undefined && action !== "fail" && !isOtherMachine(host, state);
    const renameRefusal = isManagedHost ? refuseRestartIfRenamed(host, nodeName) : undefined;
    const renameWarnings = renameRefusal ? [formatMessage(renameRefusal)] : [];
    const sealWarning = isManagedHost && hasSeveralVoters(cluster) ? unsealedWarning(host) : undefined;
    return [
        ...certificateWarnings(host ?? {}, cluster.now),
        ...renameWarnings,
        ...(sealWarning === undefined ? [] : [sealWarning]),
        ...sharedFlagWarnings(facts),
    ];
}

/** Compares a controller's flags with those of the helper, the controller through which the cluster is accessed. */
function sharedFlagWarnings({ host, cluster, inputs }: Facts): string[] {
    const { address: helperAddress, args: helperArgs = [] } = cluster.helperController;
    if (helperAddress === inputs.host) return [];
    const args = host?.units.controller?.args;
    if (args === undefined) return [];
    const flags = differingSharedFlags(args, { helperArgs, installFlags: inputs.installFlags });
    if (flags.length === 0) return [];
    return [
        `these flags must match on all controllers, but ${helperAddress} has different values: ${formatList(flags)}`,
    ];
}
