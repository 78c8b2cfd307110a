import type { SimCluster } from "../k0s/cluster";
import { NODE_LEASES } from "../k0s/kubelet";
import { type KubeObject, RESOURCES } from "../model/store";
import type { ApiResponse, ApiTarget } from "./api-request";

/** Fills in when kubelets and controllers last renewed their Leases: `timeOf` makes a time of a simulated second. */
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
        const renewedAt = cluster.kubelets.get(name)?.renewedAt ?? (controller && cluster.renewedAt(controller));
        if (renewedAt === undefined) return lease;
        const renewTime = new Date(timeOf(renewedAt)).toISOString().replace(/Z$/, "000Z");
        return { ...lease, spec: { ...lease.spec, renewTime } };
    };
    const { status, content } = response;
    if (typeof content === "string") return response;
    if (!("items" in content)) return { status, content: renewed(content as KubeObject) };
    return { status, content: { ...content, items: (content.items as KubeObject[]).map(renewed) } };
}
