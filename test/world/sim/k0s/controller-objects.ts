/** Publishes the EtcdMember and ControlNode objects of a starting controller. */
import type { SimHost } from "../model/host";
import { RESOURCES } from "../model/store";
import type { ControllerDaemon } from "./controller";
import { joinedCondition, LABELS, statusAddresses } from "./objects";

/** Creates the controller's EtcdMember without a status, or clears `spec.leave` on the existing object. */
export function publishEtcdMember({ cluster, host, config, invocationId }: ControllerDaemon): void {
    if (cluster === undefined) return;
    const name = objectNameOf(host);
    const labels = { [LABELS.lease]: `k0s-ctrl-${config.nodeName}`, [LABELS.controllerInvocationId]: invocationId };
    const existing = cluster.store.get(RESOURCES.etcdMembers, name);
    const content = { metadata: { ...existing?.metadata, name, labels }, spec: {} };
    if (existing === undefined) cluster.store.create(RESOURCES.etcdMembers, content);
    else cluster.store.replace(RESOURCES.etcdMembers, existing, { ...existing, ...content });
}

/** Writes the status of the controller's EtcdMember. */
export function publishEtcdMemberStatus({ cluster, host, config, member }: ControllerDaemon): void {
    if (cluster === undefined || member === undefined || host.losesMemberStatus) return;
    const conditions = [joinedCondition(true, "Member joined", cluster.now())];
    const status = { conditions, memberID: member.id.toString(16), peerAddress: config.peerAddress };
    cluster.store.update(RESOURCES.etcdMembers, objectNameOf(host), (object) => (object.status = status));
}

export function publishControlNode({ cluster, host, config }: ControllerDaemon): void {
    if (cluster === undefined) return;
    const name = objectNameOf(host);
    if (cluster.store.get(RESOURCES.controlNodes, name) === undefined) {
        const annotations = {
            "autopilot.k0sproject.io/mode": config.enableWorker ? "controller+worker" : "controller",
        };
        const labels = { "kubernetes.io/hostname": name, "kubernetes.io/os": "linux" };
        cluster.store.create(RESOURCES.controlNodes, { metadata: { name, annotations, labels } });
    }
    const status = { addresses: statusAddresses([config.apiAddress], name), k0sVersion: config.version };
    cluster.store.update(RESOURCES.controlNodes, name, (object) => (object.status = status));
}

/** k0s names both objects after the kernel's host name, even if the Node has another name. */
function objectNameOf({ hostName }: SimHost): string {
    return hostName.trim().toLowerCase();
}
