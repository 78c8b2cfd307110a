import { installOf } from "../../decide/host/component-versions";
import { RefusedError, unchanged } from "../../basics/errors";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { checkGuards } from "../../decide/plans/guards";

/** Runs before k0s is installed, and reports the version to install. */
export const checkVersionsToInstall = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, true),
);

/** Refuses a removal or a settings change during an upgrade (safety.md 22). */
export const checkVersions = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, false),
);

/** Like `checkVersions`, but logs no progress. Used by all other operations, including repairs. */
export async function refuseDuringVersionChange(operation: Operation): Promise<void> {
    await compareVersions(operation, false);
}

/**
 * Requires that all controllers run the same version and that no upgrade is in progress. If `installs` is true, the
 * version to install must also be compatible (MKE 4 "Add nodes", "components version check"; safety.md 22).
 */
async function compareVersions(operation: Operation, installs: boolean): Promise<string> {
    const { cluster, clusterFacts, inputs, nodeName } = operation;
    const install = installOf(inputs, clusterFacts);
    const [plans, mkeConfig, nodePlans] = await Promise.all([
        cluster.kube.mke.plans(),
        clusterFacts.mke ? cluster.kube.mke.config() : undefined,
        clusterFacts.mke ? cluster.kube.mke.nodePlans() : [],
    ]);
    const versions = {
        cluster: clusterFacts,
        nodeName,
        plans,
        nodePlans,
        mkeConfig,
        ...(installs && { installs: install }),
    };
    const refusal = checkGuards({ versions });
    if (refusal === undefined) return installs ? install.version : "alike";
    throw new RefusedError({
        stage: "comparing versions",
        host: inputs.host,
        what: refusal.what,
        advice: [unchanged(operation.wasAlreadyChanged), refusal.advice],
        topic: refusal.topic,
    });
}
