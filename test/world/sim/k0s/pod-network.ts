/** Simulates pod CIDR allocation, kube-router's state on a host, and the creation of pod sandboxes. */
import type { SimHost } from "../model/host";
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import { POD_RETRY_SECONDS, podSyncErrorLine } from "./system-pods";

export const KUBE_ROUTER_CNI_FILE = "/etc/cni/net.d/10-kuberouter.conflist";
const NAMESPACE = "kube-system";

/** The index of the next /24 range that each cluster tries to allocate. */
const nextCidrIndex = new WeakMap<SimCluster, number>();

/**
 * Allocates the next range after the last allocation, as the controller manager does, so a deleted Node's range is not
 * reused soon.
 */
export function nextPodCidr(cluster: SimCluster): string {
    const usedCidrs = cluster.store.list(RESOURCES.nodes).map(({ spec }) => spec?.["podCIDR"]);
    for (let index = nextCidrIndex.get(cluster) ?? 0; ; index += 1) {
        const cidr = `10.${244 + Math.floor(index / 256)}.${index % 256}.0/24`;
        if (usedCidrs.includes(cidr)) continue;
        nextCidrIndex.set(cluster, index + 1);
        return cidr;
    }
}

/** kube-router adds the Node's CIDR to the ranges in the existing CNI file. The first pod gives the bridge its address. */
export function startRouter({ store }: SimCluster, host: SimHost, nodeName: string): void {
    const cidr = String(store.get(RESOURCES.nodes, nodeName)?.spec?.["podCIDR"]);
    const ranges = [...new Set([...podCidrsOn(host), cidr])].map((subnet) => [{ subnet }]);
    const bridge = { type: "bridge", bridge: "kube-bridge", ipam: { type: "host-local", ranges } };
    host.files.write(KUBE_ROUTER_CNI_FILE, JSON.stringify({ name: "mynet", plugins: [bridge] }));
    attachPodToBridge(host);
}

/** Returns the pod CIDRs in the host's CNI file. */
export function podCidrsOn({ files }: SimHost): string[] {
    return [...(files.text(KUBE_ROUTER_CNI_FILE)?.match(/(?<="subnet":")[^"]+/g) ?? [])];
}

/** Simulates the bridge CNI plugin. Returns the error if the pod gets no address. */
function attachPodToBridge(host: SimHost): string | undefined {
    if (host.cniError !== undefined) return host.cniError;
    for (const gateway of podCidrsOn(host).map((cidr) => cidr.replace(".0/", ".1/"))) {
        if (host.bridgeAddresses.length === 0) host.bridgeAddresses.push(gateway);
        if (!host.bridgeAddresses.includes(gateway))
            return `"kube-bridge" already has an IP address different from ${gateway}`;
    }
    return undefined;
}

/**
 * Lets the kubelets start sandboxes for new pods. Also publishes the pause image in the worker profile's ConfigMap,
 * because the provider runs that image in the pods that it creates.
 */
export function enableSandboxes(cluster: SimCluster): void {
    const metadata = { name: "worker-config-default-1.36", namespace: NAMESPACE };
    const data = { pauseImage: JSON.stringify({ image: "registry.test/pause", version: "3.10" }) };
    if (cluster.store.get(RESOURCES.configMaps, metadata.name, NAMESPACE) === undefined)
        cluster.store.create(RESOURCES.configMaps, { metadata, data });
    cluster.watchers.push((resource, object, change) => {
        const isUnstartedPod = resource === RESOURCES.pods && change === "created" && object.status === undefined;
        if (isUnstartedPod) cluster.world.clock.after(1, () => startSandbox(cluster, object));
    });
}

function startSandbox(cluster: SimCluster, pod: KubeObject): void {
    const { name, namespace } = pod.metadata;
    const current = cluster.store.get(RESOURCES.pods, name, namespace);
    if (current === undefined || current.status !== undefined) return;
    const kubelet = cluster.kubelets.get(String(pod.spec?.["nodeName"]));
    const retry = (): void => void cluster.world.clock.after(POD_RETRY_SECONDS, () => startSandbox(cluster, pod));
    if (kubelet?.running !== true) return retry();
    const { host } = kubelet;
    const cniError = attachPodToBridge(host);
    if (cniError !== undefined) {
        const message = JSON.stringify(`failed to setup network for sandbox: ${cniError}`);
        const error = `failed to "CreatePodSandbox" for "${name}" with CreatePodSandboxError: ${message}`;
        host.units.installed?.log(podSyncErrorLine(name, error, cluster.now()));
        return retry();
    }
    const status = host.hasDiskPressure
        ? { phase: "Failed", reason: "Evicted", message: "The node had condition: [DiskPressure]." }
        : { phase: "Running", podIP: podCidrsOn(host)[0]?.replace(".0/24", ".2") };
    cluster.store.update(RESOURCES.pods, name, (object) => (object.status = status), namespace);
}
