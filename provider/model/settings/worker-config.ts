import { parseVersion } from "../versions/k0s-version";

/**
 * The ConfigMap that a k0s worker loads at each start and then watches. Only controllers of the same minor version
 * write it.
 */
export interface WorkerConfig {
    /** The hosts that the node-local load balancer forwards to. */
    readonly apiServers: readonly string[];
    /** The kubelet configuration has `failCgroupV1: false`. */
    readonly allowsCgroupV1: boolean;
    /** The pod sandbox image, after the overrides in `spec.images` are applied. */
    readonly pauseImage?: string;
}

/** Every cluster has this profile. */
export const DEFAULT_WORKER_PROFILE = "default";

export function workerConfigName(profile: string, k0sVersion: string): string {
    const { major = 0, minor = 0 } = parseVersion(k0sVersion) ?? {};
    return `worker-config-${profile}-${major}.${minor}`;
}
