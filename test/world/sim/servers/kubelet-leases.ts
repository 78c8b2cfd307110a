/** Computes the renewal times of node Leases when a client reads the Leases. */
import type { SimCluster } from "../k0s/cluster";
import { type Kubelet, NODE_LEASES } from "../k0s/kubelet";
import { type KubeObject, RESOURCES } from "../model/store";
import type { ApiResponse, ApiTarget } from "./api-request";

/**
 * Sets `renewTime` on the Leases of kubelets and controllers. `timeOf` converts a simulated second to epoch
 * milliseconds.
 */
export function withRenewals(
    cluster: SimCluster,
    { resource, namespace }: ApiTarget,
    response: ApiResponse,
    timeOf: (second: number) => number,
): ApiResponse {
    if (resource !== RESOURCES.leases || namespace !== NODE_LEASES) return response;
    const renewed = (lease: KubeObject): KubeObject => {
        const { name } = lease.metadata;
        const controller = cluster.lease(name);
        const kubelet = cluster.kubelets.get(name);
        const renewedAt = kubelet?.renewedAt ?? (controller && cluster.renewedAt(controller));
        if (renewedAt === undefined) return lease;
        const time = kubelet?.running === true ? monotonic(kubelet, renewedAt, timeOf(renewedAt)) : timeOf(renewedAt);
        const renewTime = new Date(time).toISOString().replace(/Z$/, "000Z");
        return { ...lease, spec: { ...lease.spec, renewTime } };
    };
    const { status, content } = response;
    if (typeof content === "string") return response;
    if (!("items" in content)) return { status, content: renewed(content as KubeObject) };
    return { status, content: { ...content, items: (content.items as KubeObject[]).map(renewed) } };
}

const lastServed = new WeakMap<Kubelet, { readonly second: number; readonly time: number }>();

/**
 * Keeps renewal times in order. A served time is the real time minus the renewal's simulated age. That age can grow
 * faster than real time, so a later renewal could otherwise get an earlier time than the previous one.
 */
function monotonic(kubelet: Kubelet, second: number, shifted: number): number {
    const last = lastServed.get(kubelet);
    const time = last === undefined ? shifted : Math.max(shifted, last.time + (second > last.second ? 1 : 0));
    lastServed.set(kubelet, { second, time });
    return time;
}
