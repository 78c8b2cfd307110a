/** What a node's k0s version and flags require of the cluster's worker ConfigMaps. */
import { objectOrEmpty, objectAt } from "../../model/raw-object";
import { lastFlagValue } from "../../model/machine/flags";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { isBeforeMinor, minorsBehind } from "../../model/versions/k0s-version";
import { DEFAULT_WORKER_PROFILE, type WorkerConfig } from "../../model/settings/worker-config";

export const MISSING_PROFILE_ADVICE =
    "correct `--profile`, or add the profile to `spec.workerProfiles` in the controllers' `k0sConfig`";

export function workerProfileOf(flags: readonly string[]): string {
    return lastFlagValue(flags, "--profile") ?? DEFAULT_WORKER_PROFILE;
}

/**
 * True if the worker profile must set `failCgroupV1: false`, without which a kubelet from 1.35 on exits on cgroup v1.
 * False if a kubelet flag already sets that option, or names a drop-in directory that may set it.
 */
export function needsCgroupV1Profile(host: HostFacts, flags: readonly string[], version: string): boolean {
    const isOverridden = flags.some((flag) => /--fail-cgroupv1=false|--config-dir\b/.test(flag));
    return host.cgroupVersion === 1 && !isBeforeMinor(version, 35) && !isOverridden;
}

/** Checks that the worker profile allows cgroup v1. Passes if its ConfigMap is not published yet. */
export function cgroupV1Problems(
    config: Pick<WorkerConfig, "allowsCgroupV1"> | undefined,
    profile: string,
    version: string,
): string[] {
    if (config === undefined || config.allowsCgroupV1) return [];
    return [
        `the kubelet of k0s ${version} does not start on cgroup v1, which the host uses: boot it with cgroup v2, or first set ` +
            `\`failCgroupV1: false\` in the values of worker profile "${profile}" (\`spec.workerProfiles\` in the controllers' \`k0sConfig\`)`,
    ];
}

/**
 * Like `cgroupV1Problems`, for a cluster that does not exist yet. The profiles come from the first controller's
 * `k0sConfig`.
 */
export function futureCgroupV1Problems(
    host: HostFacts,
    { role, installFlags }: Pick<NodeInputs, "role" | "installFlags">,
    version: string,
    k0sConfig: unknown,
): string[] {
    if (role === "controller" || !needsCgroupV1Profile(host, installFlags, version)) return [];
    const profile = workerProfileOf(installFlags);
    const { workerProfiles } = objectAt(k0sConfig, "spec");
    const allowsCgroupV1 = (Array.isArray(workerProfiles) ? workerProfiles : [])
        .map(objectOrEmpty)
        .some(({ name, values }) => name === profile && objectOrEmpty(values)["failCgroupV1"] === false);
    return cgroupV1Problems({ allowsCgroupV1 }, profile, version);
}

/**
 * k0s supports one minor version between workers and controllers (k0sproject/k0s#8195), although Kubernetes allows
 * three.
 */
export function exceedsSupportedSkew(workerVersion: string, controllerVersion: string): boolean {
    return minorsBehind(workerVersion, controllerVersion) > 1;
}
