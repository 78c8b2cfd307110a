/** Computes the renewal times of node Leases when a client reads the Leases. */
import type { SimCluster } from "../k0s/cluster";
import { type Kubelet, NODE_LEASES } from "../k0s/kubelet";
import { type KubeObject, RESOURCES } from "../model/store";
import type { ApiResponse, ApiTarget } from "./api-request";

/** Sets `renewTime` on the Leases of kubelets and controllers. `toEpochMs` converts a time in simulated seconds. */
export function withRenewals(
    cluster: SimCluster,
    { resource, namespace }: ApiTarget,
    response: ApiResponse,
    toEpochMs: (simulatedTime: number) => number,
): ApiResponse {
    if (resource !== RESOURCES.leases || namespace !== NODE_LEASES) return response;
    const withRenewTime = (lease: KubeObject): KubeObject => {
        const { name } = lease.metadata;
        const controllerLease = cluster.lease(name);
        const kubelet = cluster.kubelets.get(name);
        const renewedAt = kubelet?.renewedAt ?? (controllerLease && cluster.renewedAt(controllerLease));
        if (renewedAt === undefined) return lease;
        let time = toEpochMs(renewedAt);
        if (kubelet?.running === true) time = keepMonotonic(kubelet, renewedAt, time);
        // A Lease's times have microsecond precision.
        const renewTime = new Date(time).toISOString().replace(/Z$/, "000Z");
        return { ...lease, spec: { ...lease.spec, renewTime } };
    };
    const { status, content } = response;
    if (typeof content === "string") return response;
    if (!("items" in content)) return { status, content: withRenewTime(content as KubeObject) };
    return { status, content: { ...content, items: (content.items as KubeObject[]).map(withRenewTime) } };
}

const lastServed = new WeakMap<Kubelet, { readonly renewedAt: number; readonly time: number }>();

/**
 * Keeps renewal times in order. A served time is the real time minus the renewal's simulated age. That age can grow
 * faster than real time, so a later renewal could otherwise get an earlier time than the previous one.
 */
function keepMonotonic(kubelet: Kubelet, renewedAt: number, computedTime: number): number {
    const last = lastServed.get(kubelet) ?? { renewedAt, time: computedTime };
    const earliestTime = renewedAt > last.renewedAt ? last.time + 1 : last.time;
    const time = Math.max(computedTime, earliestTime);
    lastServed.set(kubelet, { renewedAt, time });
    return time;
}
