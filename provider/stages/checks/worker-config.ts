import { setTimeout as sleep } from "node:timers/promises";
import { apiAccessOf } from "../../adapters/k0s/api-address";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import {
    cgroupV1Problems,
    exceedsSupportedSkew,
    needsCgroupV1Profile,
    profileIn,
} from "../../decide/host/worker-config";
import { withMkeDefaults } from "../../decide/mke/node-defaults";
import { controllerAddresses, shareAddress } from "../../model/addresses";
import { namesIn } from "../../model/flags";
import { minorsBehind } from "../../model/k0s-version";
import { DEFAULT_PROFILE, type WorkerConfig, workerConfigName } from "../../model/worker-config";
import { readMkeDefaults } from "../mke/node-defaults";
import { type HostOperation, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";

const CHECKING = "checking the worker profile";

/** k0s publishes a new profile shortly after the controllers have restarted with it. */
const PUBLISH_MS = 10_000;

const versionOf = ({ inputs, clusterFacts }: HostOperation): string =>
    inputs.k0s.version ?? clusterFacts.helper.k0sVersion;

const isBehind = (operation: HostOperation): boolean =>
    minorsBehind(versionOf(operation), operation.clusterFacts.helper.k0sVersion) > 0;

/** False if the worker profile needs no check: the default profile of the controllers' k0s version always exists. */
function mayLackProfile(operation: HostOperation): boolean {
    const { inputs, hostFacts } = operation;
    const isSpecial = namesIn(inputs.installFlags).includes("--profile") || hostFacts.cgroupVersion === 1;
    return runsWorkloads(operation) && (isSpecial || isBehind(operation));
}

/**
 * k0s publishes kubelet settings in one ConfigMap per worker profile and minor version. Refuses a join if the node's
 * ConfigMap is missing, or would keep its kubelet from starting.
 */
export const checkWorkerProfile = onlyIf(
    mayLackProfile,
    stage(CHECKING, CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
        const { inputs, log, clusterFacts } = operation;
        const problems = await profileProblems(operation, deadline);
        if (problems.length > 0) {
            const advice = unchanged(operation.wasAlreadyChanged);
            throw new RefusedError({ stage: CHECKING, host: inputs.host, what: problems.join("; "), advice });
        }
        const [version, controllers] = [versionOf(operation), clusterFacts.helper.k0sVersion];
        if (!exceedsSupportedSkew(version, controllers)) return;
        const skew = `k0s ${version} is more than one minor version behind the controllers' ${controllers}`;
        log.warn(`${skew}, which k0s does not support`);
    }),
);

async function profileProblems(operation: HostOperation, deadline: Deadline): Promise<string[]> {
    const { cluster, clusterFacts, hostFacts, inputs } = operation;
    const [version, controllers] = [versionOf(operation), clusterFacts.helper.k0sVersion];
    // A new cluster may not have published any profile yet.
    if ((await cluster.kube.mke.workerConfig(DEFAULT_PROFILE, controllers)) === undefined) return [];
    const { installFlags } = withMkeDefaults(inputs, await readMkeDefaults(operation));
    const profile = profileIn(installFlags);
    const name = `ConfigMap kube-system/${workerConfigName(profile, version)}`;
    const useCurrent = `set \`k0s.version\` to ${controllers}`;
    const config = await waitForProfile(operation, profile, deadline.within(PUBLISH_MS));
    if (config === undefined) {
        const fix = isBehind(operation)
            ? `only controllers of the same minor version create it, so ${useCurrent}`
            : "correct `--profile`, or add the profile to `spec.workerProfiles` in the controllers' `k0sConfig`";
        return [`k0s ${version} cannot start without ${name}, which does not exist: ${fix}`];
    }
    const isCutOff =
        isBehind(operation) &&
        apiAccessOf(cluster.config) === "node-local" &&
        !shareAddress(config.apiServers, controllerAddresses(clusterFacts));
    return [
        ...(isCutOff
            ? [
                  `${name} is no longer updated, and lists no current controller for the node-local load balancer: ${useCurrent}`,
              ]
            : []),
        ...(needsCgroupV1Profile(hostFacts, installFlags, version) ? cgroupV1Problems(config, profile, version) : []),
    ];
}

async function waitForProfile(
    operation: HostOperation,
    profile: string,
    deadline: Deadline,
): Promise<WorkerConfig | undefined> {
    const read = (): Promise<WorkerConfig | undefined> =>
        operation.cluster.kube.mke.workerConfig(profile, versionOf(operation));
    while (!isBehind(operation) && !deadline.expired && (await read()) === undefined) await sleep(1000);
    return read();
}
