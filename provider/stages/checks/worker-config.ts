import { setTimeout as sleep } from "node:timers/promises";
import { formatProblems } from "../../basics/message";
import { apiAccessOf } from "../../adapters/k0s/api-address";
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import {
    cgroupV1Problems,
    exceedsSupportedSkew,
    MISSING_PROFILE_ADVICE,
    needsCgroupV1Profile,
    workerProfileOf,
} from "../../decide/host/worker-config";
import { withMkeDefaults } from "../../decide/mke/node-defaults";
import { controllerAddresses, haveCommonAddress } from "../../model/addresses";
import { flagNames } from "../../model/machine/flags";
import { minorsBehind } from "../../model/versions/k0s-version";
import { DEFAULT_WORKER_PROFILE, type WorkerConfig, workerConfigName } from "../../model/settings/worker-config";
import { readMkeDefaults } from "../mke/node-defaults";
import { type HostOperation, runsWorkloads } from "../operation";
import { hostRefusal } from "../refusal";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { joinVersionOf } from "./preflight";

const STAGE = "checking the worker profile";

/** k0s publishes a new profile shortly after the controllers have restarted with it. */
const PUBLISH_TIMEOUT_MS = 10_000;

const isOlderThanControllers = (operation: HostOperation): boolean =>
    minorsBehind(joinVersionOf(operation), operation.clusterFacts.helperController.k0sVersion) > 0;

/** False if the worker profile needs no check: the default profile of the controllers' k0s version always exists. */
function needsProfileCheck(operation: HostOperation): boolean {
    const { inputs, hostFacts } = operation;
    const mayNeedCustomProfile = flagNames(inputs.installFlags).includes("--profile") || hostFacts.cgroupVersion === 1;
    return runsWorkloads(operation) && (mayNeedCustomProfile || isOlderThanControllers(operation));
}

/**
 * k0s publishes kubelet settings in one ConfigMap per worker profile and minor version. Refuses a join if the node's
 * ConfigMap is missing, or would keep its kubelet from starting.
 */
export const checkWorkerProfile = onlyIf(
    needsProfileCheck,
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
        const { log, clusterFacts } = operation;
        const problems = await findProfileProblems(operation, deadline);
        if (problems.length > 0) throw hostRefusal(operation, { stage: STAGE, what: formatProblems(problems) });
        const version = joinVersionOf(operation);
        const controllerVersion = clusterFacts.helperController.k0sVersion;
        if (!exceedsSupportedSkew(version, controllerVersion)) return;
        const skew = `k0s ${version} is more than one minor version behind the controllers' ${controllerVersion}`;
        log.warn(`${skew}, which k0s does not support`);
    }),
);

async function findProfileProblems(operation: HostOperation, deadline: Deadline): Promise<string[]> {
    const { cluster, clusterFacts, hostFacts, inputs } = operation;
    const version = joinVersionOf(operation);
    const controllerVersion = clusterFacts.helperController.k0sVersion;
    // A new cluster may not have published any profile yet.
    if ((await cluster.kube.mke.workerConfig(DEFAULT_WORKER_PROFILE, controllerVersion)) === undefined) return [];
    const { installFlags } = withMkeDefaults(inputs, await readMkeDefaults(operation));
    const profile = workerProfileOf(installFlags);
    const name = `ConfigMap kube-system/${workerConfigName(profile, version)}`;
    const upgradeAdvice = `set \`k0s.version\` to ${controllerVersion}`;
    // Controllers publish only their own version's profiles, so waiting would not help an older node.
    const config = await (isOlderThanControllers(operation)
        ? cluster.kube.mke.workerConfig(profile, version)
        : waitForProfile(cluster.kube, profile, version, deadline));
    if (config === undefined) {
        const fix = isOlderThanControllers(operation)
            ? `only controllers of the same minor version create it, so ${upgradeAdvice}`
            : MISSING_PROFILE_ADVICE;
        return [`k0s ${version} cannot start without ${name}, which does not exist: ${fix}`];
    }
    const hasOnlyStaleApiServers =
        isOlderThanControllers(operation) &&
        apiAccessOf(cluster.config) === "node-local" &&
        !haveCommonAddress(config.apiServers, controllerAddresses(clusterFacts));
    const problems: string[] = [];
    if (hasOnlyStaleApiServers)
        problems.push(
            `${name} is no longer updated, and lists no current controller for the node-local load balancer: ${upgradeAdvice}`,
        );
    if (needsCgroupV1Profile(hostFacts, installFlags, version))
        problems.push(...cgroupV1Problems(config, profile, version));
    return problems;
}

/** Returns undefined if k0s does not publish the profile in time. */
export async function waitForProfile(
    kube: Kube,
    profile: string,
    version: string,
    deadline: Deadline,
): Promise<WorkerConfig | undefined> {
    const limit = deadline.within(PUBLISH_TIMEOUT_MS);
    const read = (): Promise<WorkerConfig | undefined> => kube.mke.workerConfig(profile, version);
    while (!limit.expired && (await read()) === undefined) await sleep(1000);
    return read();
}
