import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { DepartingNode } from "../../model/intent";
import { etcdElsewhere } from "../host/directories";
import { isOtherMachine } from "../state/identity";
import { planAdd } from "./plan-add";
import { planRemove } from "./plan-remove";
import type { SkipDeletePlan, RemovalSituation, RemovePlan } from "./plan-types";
import { type Refusal, refuse } from "./refusal";

/** A rebuild removes a node from the cluster and joins its host again. This is the plan for the removal. */
export interface RebuildRemoval {
    readonly removal: RemovePlan;
    /** Dead nodes that must be removed before this plan can be applied. */
    readonly removeFirst?: readonly DepartingNode[];
}

/** The node's name and address after it has rejoined. */
export interface RejoinIdentity {
    readonly nodeName: string;
    readonly peerAddress: string;
}

/**
 * Plans the removal of a node that then rejoins under the same lock, possibly on a new machine (safety.md 12). Refuses
 * the rebuild if the host could not rejoin.
 */
export function planRebuild(
    situation: RemovalSituation & { readonly host: HostFacts },
    { nodeName, peerAddress }: RejoinIdentity,
): RemovePlan | SkipDeletePlan | Refusal {
    const elsewhere = refuseDataElsewhere(situation);
    if (elsewhere !== undefined) return elsewhere;
    const removal = planRemove(situation);
    if (removal.kind !== "remove") return removal;
    const { host, inputs, role, state } = situation;
    const cleaned = removal.steps.machine === "none" ? host : afterReset(host);
    const addition = planAdd({
        role,
        inputs,
        host: cleaned,
        cluster: clusterWithout(situation.cluster, removal),
        nodeName,
        peerAddress,
        ...(state?.token === undefined ? {} : { state: { token: state.token } }),
    });
    if (addition.kind === "refuse") return { ...addition, what: `it cannot be added again: ${addition.what}` };
    const joins = addition.steps.kind === "join" && addition.undo === undefined;
    if (joins) return removal;
    const what =
        `it cannot be rebuilt: ${isOtherMachine(host, state) ? "the new machine" : "the host"} has an existing ` +
        "k0s installation or data";
    return { kind: "refuse", what, evidence: [], topic: "broken-installation", shouldRecheck: removal.shouldRecheck };
}

/**
 * A stopped controller with a custom etcd data directory looks as if it had lost its data. The data may still exist,
 * possibly on an unmounted disk, and would become useless once the member is removed.
 */
function refuseDataElsewhere({
    role,
    host,
    state,
}: RemovalSituation & { readonly host: HostFacts }): Refusal | undefined {
    if (role === "worker" || isOtherMachine(host, state)) return undefined;
    const where = etcdElsewhere(host.data);
    if (where === undefined) return undefined;
    return {
        ...refuse(`it cannot be rebuilt: ${where}`, [], "broken-installation"),
        advice:
            "Start k0s manually (`systemctl start k0scontroller`) only if it still has its etcd database (member/snap/db in that " +
            "directory); it then resumes as the same etcd member. If " +
            "that fails, check `journalctl -u k0scontroller`. If its etcd data is permanently lost, delete " +
            "what remains of it and the host's k0s.yaml, then run again.",
    };
}

export function afterReset(host: HostFacts): HostFacts {
    const { dir, exists } = host.data;
    const empty = { pki: false, etcdDatabase: false, etcdDirectories: [], etcdMember: false, kubeletConf: false };
    return {
        ...host,
        units: { controller: undefined, worker: undefined },
        status: { state: "silent", reason: "no socket" },
        runLockHeld: false,
        ca: { pki: undefined, kubelet: undefined, unreadable: false },
        data: { dir, exists, foreign: [], foreignKubelet: [], ...empty },
        tokenFile: "absent",
        marker: undefined,
    };
}

/** Predicts the state of the cluster after the planned removal. */
export function clusterWithout(cluster: ClusterFacts, { member, object, node, controlNode }: RemovePlan): ClusterFacts {
    return {
        ...cluster,
        members: cluster.members.filter(({ id }) => id !== member?.id),
        etcdMembers: cluster.etcdMembers.filter(({ uid }) => uid !== object?.uid),
        nodes: cluster.nodes.filter(({ uid }) => uid !== node?.uid),
        controlNodes: cluster.controlNodes.filter(({ uid }) => uid !== controlNode?.uid),
    };
}
