import type { Kube, KubeStorage } from "../../adapters/kube";
import { claimsOf } from "../../decide/workloads/volumes";
import type { Resources, WorkloadPod } from "../../model/drains/workloads";

/** Treats the number of volumes that a CSI driver can attach to a Node as one more resource that pods request. */
export class AttachLimits {
    private readonly countedClaims = new Set<string>();

    private constructor(
        private readonly driverByClaim: ReadonlyMap<string | undefined, string | undefined>,
        private readonly limitsByNode: Awaited<ReturnType<KubeStorage["attachLimits"]>>,
    ) {}

    static async read(kube: Kube, displaced: readonly WorkloadPod[]): Promise<AttachLimits> {
        if (displaced.every(({ claims }) => claims.length === 0)) return new AttachLimits(new Map(), new Map());
        const [volumes, limits] = await Promise.all([kube.storage.volumes(), kube.storage.attachLimits()]);
        return new AttachLimits(new Map(volumes.map(({ claim, driver }) => [claim, driver])), limits);
    }

    /** Pods on one Node share an attachment, so a claim counts only for its first pod in any call. */
    withRequests(pods: readonly WorkloadPod[]): WorkloadPod[] {
        return pods.map((pod) => {
            const requests = { ...pod.placement.requests };
            for (const claim of claimsOf(pod)) {
                const driver = this.driverByClaim.get(claim);
                if (driver === undefined || this.countedClaims.has(claim)) continue;
                this.countedClaims.add(claim);
                requests[resourceOf(driver)] = (requests[resourceOf(driver)] ?? 0) + 1;
            }
            return { ...pod, placement: { ...pod.placement, requests } };
        });
    }

    /** As for the scheduler, a driver that reports no limit has none. */
    allocatableOn(nodeName: string): Resources {
        const drivers = [...new Set(this.driverByClaim.values())].filter((driver) => driver !== undefined);
        const limits = this.limitsByNode.get(nodeName);
        return Object.fromEntries(drivers.map((driver) => [resourceOf(driver), limits?.get(driver) ?? Infinity]));
    }
}

function resourceOf(driver: string): string {
    return `attachment capacity (${driver})`;
}
