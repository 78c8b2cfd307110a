import { installOf } from "../../decide/host/component-versions";
import { unchanged } from "../../decide/plans/refusal";
import { RefusedError } from "../../basics/errors";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { checkGuards } from "../../decide/plans/guards";

/** Before a host receives k0s; says which version it will be. */
export const checkVersionsToInstall = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, true),
);

/** Nothing is taken away, and no service given other settings, while versions move (safety.md 22). */
export const checkVersions = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, false),
);

/** Nothing else starts while versions move either, repairs included. Only a refusal is told. */
export async function refuseWhileVersionsMove(operation: Operation): Promise<void> {
    await compareVersions(operation, false);
}

/**
 * Versions must agree before anything is changed (MKE 4 "Add nodes", "components version check"; safety.md 22): of what is installed
 * (`installs`; not for a removal), of the controllers among each other, and no upgrade may be under way.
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
        advice: `${unchanged(operation.begunBefore)} ${refusal.advice ?? ""}`,
        topic: refusal.topic,
    });
}
