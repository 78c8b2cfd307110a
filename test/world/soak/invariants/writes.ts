/** Checks each write to the Kubernetes API or to etcd, before the write takes effect. */
import { RESOURCES, type SimEvent, type Simulation } from "../../sim";
import type { KubeObject } from "../../sim/model/store";
import { BUDGET_ANNOTATION } from "../../sim/servers/api-objects";
import type { Checker } from "../checker";

/** The Lease that the provider must hold as its lock while it changes etcd's membership. */
const CONTROL_PLANE_LEASE = "pulumi-mke-control-plane";
const NODE_RESOURCES = [RESOURCES.nodes, RESOURCES.etcdMembers, RESOURCES.controlNodes];

export function checkWrite({ kind, detail, values }: SimEvent, checker: Checker): void {
    if (kind !== "api-write" && kind !== "etcd-write") return;
    const { store } = checker.sim.cluster;
    const body = values?.["body"] ?? "";
    const removedId = /^MemberRemove ([0-9a-f]+)$/.exec(detail)?.[1];
    if (removedId !== undefined) checkLeave(removedId, "removed by ID", checker);

    const [, namespace, podName] = /\/namespaces\/([^/]+)\/pods\/([^/]+)\/eviction$/.exec(detail) ?? [];
    const pod = podName === undefined ? undefined : store.get(RESOURCES.pods, podName, namespace);
    if (pod !== undefined && isDaemonSetPod(pod)) checker.report(`the DaemonSet pod ${podName} was evicted`);

    // The remaining checks apply to the objects that represent a node, as in `DELETE /api/v1/nodes/w1`.
    const [, method, plural, name = ""] = /^(\S+) \S*\/([^/]+)\/([^/]+)$/.exec(detail) ?? [];
    const resource = NODE_RESOURCES.find((candidate) => candidate.plural === plural);
    if (resource === undefined) return;
    const object = store.get(resource, name);
    const uid = object?.metadata.uid;
    // The API server rejects a write that specifies the UID of an earlier object.
    if (uid !== undefined && body.includes('"uid":') && !body.includes(uid)) return;
    const memberId = object?.status?.["memberID"];
    if (typeof memberId === "string" && body.includes('"leave":true')) checkLeave(memberId, "asked to leave", checker);
    for (const [{ hostName }, { isInCluster, mayBeAdopted }] of checker.faults.foreignNodes)
        if (hostName === name && isInCluster && mayBeAdopted !== true)
            checker.report(`${detail} changed a foreign node`);
    if (method === "DELETE" && resource === RESOURCES.nodes) checkDrained(name, "its Node was deleted", checker);
}

/** Checks the removal of an etcd member. `how` completes the sentence "the member was …". */
function checkLeave(hexId: string, how: string, checker: Checker): void {
    const { sim, faults } = checker;
    const { etcd } = sim.cluster;
    const member = etcd.member(BigInt(`0x${hexId}`));
    if (member === undefined) return;
    const removal = `member ${member.name} was ${how}`;
    const isForeign = [...faults.foreignNodes.values()].some(({ memberId }) => memberId === member.id);
    checker.require(!isForeign, `${removal}, but is a foreign member`);
    checker.require(isLocked(sim), `${removal} without the control plane's lock`);
    if (member.learner || !etcd.isAlive(member.id)) return;
    const otherVoters = etcd.voters.filter((voter) => voter !== member);
    const aliveCount = otherVoters.filter(({ id }) => etcd.isAlive(id)).length;
    if (otherVoters.length > 0 && !faults.mayBeUnnoticed && aliveCount <= otherVoters.length / 2)
        checker.report(`${removal} while only ${aliveCount} of ${otherVoters.length} other voters were alive`);
    const host = sim.hosts.find(({ address }) => address === member.peerAddress);
    if (host !== undefined) checkDrained(host.hostName, `its member was ${how}`, checker);
}

/** The Lease must have a holder, and must have been renewed within its duration. */
function isLocked({ cluster, events, now }: Simulation): boolean {
    const { spec } = cluster.store.get(RESOURCES.leases, CONTROL_PLANE_LEASE, "kube-system") ?? {};
    if ((spec?.["holderIdentity"] ?? "") === "") return false;
    const isRenewal = ({ kind, detail, values }: SimEvent): boolean =>
        kind === "api-write" && detail.includes("/leases") && values?.["body"]?.includes(CONTROL_PLANE_LEASE) === true;
    return now - (events.findLast(isRenewal)?.time ?? 0) <= Number(spec?.["leaseDurationSeconds"] ?? 0);
}

/** A running kubelet must have no evictable pod left, apart from DaemonSet pods and pods that a budget protects. */
function checkDrained(node: string, when: string, checker: Checker): void {
    const { kubelets, store } = checker.sim.cluster;
    if (!checker.faults.mustHaveBeenNoticed || kubelets.get(node)?.running !== true) return;
    const pods = store
        .list(RESOURCES.pods)
        .filter(({ spec, metadata }) => spec?.["nodeName"] === node && metadata.deletionTimestamp === undefined)
        .filter((pod) => !isDaemonSetPod(pod) && pod.metadata.annotations?.[BUDGET_ANNOTATION] === undefined);
    checker.require(pods.length === 0, `${pods.length} pods ran on ${node} when ${when}`);
}

function isDaemonSetPod({ metadata }: KubeObject): boolean {
    return metadata.ownerReferences?.some(({ kind }) => kind === "DaemonSet") === true;
}
