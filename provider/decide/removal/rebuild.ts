import { adviceText } from "../../basics/errors";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { unmanagedDropInsOf } from "../host/drop-ins";
import type { DepartingNode } from "../../model/program/intent";
import { describeCustomEtcdDir } from "../host/directories";
import { isOtherMachine } from "../identity/identity";
import { planAdd } from "../join/plan-add";
import { planRemove } from "./plan-remove";
import type { SkipDeletePlan, RemovalSituation, RemovePlan } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";

/** A rebuild removes a node from the cluster and joins its host again. This is the plan for the removal. */
export interface RebuildRemoval {
    readonly removal: RemovePlan;
    /** Dead nodes that must be removed before this plan can be applied. */
    readonly blockingDeadNodes?: readonly DepartingNode[];
}

/** The node's name and address after it has rejoined. */
type RejoinIdentity = Pick<RemovalSituation, "nodeName" | "peerAddress">;

/**
 * Plans the removal of a node that then rejoins under the same lock, possibly on a new machine (safety.md 12). Refuses
 * the rebuild if the host could not rejoin.
 */
export function planRebuild(
    situation: RemovalSituation & { readonly host: HostFacts },
    { nodeName, peerAddress }: RejoinIdentity,
): RemovePlan | SkipDeletePlan | Refusal {
    const dataDirRefusal = refuseCustomEtcdDir(situation);
    if (dataDirRefusal !== undefined) return dataDirRefusal;
    const removal = planRemove(situation);
    if (removal.kind !== "remove") return removal;
    const { host, inputs, role, state } = situation;
    const hostAfterRemoval = removal.steps.hostCleanup === "none" ? host : predictHostAfterReset(host);
    const rejoinPlan = planAdd({
        role,
        inputs,
        host: hostAfterRemoval,
        cluster: clusterAfterRemovePlan(situation.cluster, removal),
        nodeName,
        peerAddress,
        ...(state?.token === undefined ? {} : { state: { token: state.token } }),
    });
    if (rejoinPlan.kind === "refuse") return { ...rejoinPlan, what: `it cannot be added again: ${rejoinPlan.what}` };
    const isFreshJoin = rejoinPlan.steps.kind === "join" && rejoinPlan.undo === undefined;
    if (isFreshJoin) return removal;
    const what =
        `it cannot be rebuilt: ${isOtherMachine(host, state) ? "the new machine" : "the host"} has an existing ` +
        "k0s installation or data";
    return { kind: "refuse", what, evidence: [], topic: "broken-installation", shouldRecheck: removal.shouldRecheck };
}

/**
 * A stopped controller with a custom etcd data directory looks as if it had lost its data. The data may still exist,
 * possibly on an unmounted disk, and would become useless once the member is removed.
 */
function refuseCustomEtcdDir({
    role,
    host,
    state,
}: RemovalSituation & { readonly host: HostFacts }): Refusal | undefined {
    if (role === "worker" || isOtherMachine(host, state)) return undefined;
    const customDirReason = describeCustomEtcdDir(host.data);
    if (customDirReason === undefined) return undefined;
    return {
        ...refuse(`it cannot be rebuilt: ${customDirReason}`, [], { topic: "broken-installation" }),
        advice: adviceText([
            "Start k0s manually (`systemctl start k0scontroller`) only if it still has its etcd database " +
                "(member/snap/db in that directory); it then resumes as the same etcd member.",
            "If that fails, check `journalctl -u k0scontroller`.",
            "If its etcd data is permanently lost, delete what remains of it and the host's k0s.yaml, then run again.",
        ]),
    };
}

export function predictHostAfterReset(host: HostFacts): HostFacts {
    const { dir, exists } = host.data;
    const emptyData = { pki: false, etcdDatabase: false, etcdDirectories: [], etcdMember: false, kubeletConf: false };
    return {
        ...withoutManagedDropIns(host),
        units: { controller: undefined, worker: undefined },
        status: { state: "unresponsive", reason: "no socket" },
        isDaemonLockHeld: false,
        ca: { pki: undefined, kubelet: undefined, unreadable: false },
        data: { dir, exists, foreignEntries: [], foreignKubeletEntries: [], ...emptyData },
        tokenFile: "absent",
        marker: undefined,
    };
}

/** Omits the containerd drop-ins that pulumi-mke created, which a removal deletes. */
export function withoutManagedDropIns(host: HostFacts): HostFacts {
    return host.dropIns ? { ...host, dropIns: unmanagedDropInsOf(host) } : host;
}

/** Predicts the state of the cluster after the planned removal. */
export function clusterAfterRemovePlan(
    cluster: ClusterFacts,
    { member, etcdMember, node, controlNode }: RemovePlan,
): ClusterFacts {
    return {
        ...cluster,
        members: cluster.members.filter(({ id }) => id !== member?.id),
        etcdMembers: cluster.etcdMembers.filter(({ uid }) => uid !== etcdMember?.uid),
        nodes: cluster.nodes.filter(({ uid }) => uid !== node?.uid),
        controlNodes: cluster.controlNodes.filter(({ uid }) => uid !== controlNode?.uid),
    };
}
