import { plannedInstallOf, type VersionFacts } from "../../decide/host/component-versions";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { refuseVersionConflicts } from "../../decide/plans/guards";
import { toRefusedError } from "../../decide/plans/refusal";

/** Runs before k0s is installed, and reports the version to install. */
export const checkVersionsToInstall = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, { willInstall: true }),
);

/** Refuses a removal or a settings change during an upgrade (safety.md 22). */
export const checkVersions = stage("comparing versions", CHECK_SECONDS, (operation: Operation) =>
    compareVersions(operation, { willInstall: false }),
);

/** Like `checkVersions`, but logs no progress. For repairs and other operations that run neither stage above. */
export async function refuseDuringVersionChange(operation: Operation): Promise<void> {
    await compareVersions(operation, { willInstall: false });
}

/**
 * Requires that all controllers run the same version and that no upgrade is in progress. If `willInstall` is true, the
 * version to install must also be compatible (MKE 4 "Add nodes", "components version check"; safety.md 22).
 */
async function compareVersions(
    operation: Operation,
    { willInstall }: { readonly willInstall: boolean },
): Promise<string> {
    const { clusterFacts, inputs } = operation;
    const install = plannedInstallOf(inputs, clusterFacts);
    const versions = { ...(await readVersionFacts(operation)), ...(willInstall && { plannedInstall: install }) };
    const refusal = refuseVersionConflicts(versions);
    if (refusal === undefined) return willInstall ? install.version : "alike";
    const begun = operation.wasAlreadyChanged;
    throw toRefusedError({ ...refusal, stage: "comparing versions", evidence: [], begun }, inputs.host);
}

export async function readVersionFacts({
    cluster,
    clusterFacts,
    nodeName,
}: Pick<Operation, "cluster" | "clusterFacts" | "nodeName">): Promise<VersionFacts> {
    const [autopilotPlans, mkeConfig, nodePlans] = await Promise.all([
        cluster.kube.mke.plans(),
        clusterFacts.mke ? cluster.kube.mke.config() : undefined,
        clusterFacts.mke ? cluster.kube.mke.nodePlans() : [],
    ]);
    return { cluster: clusterFacts, nodeName, autopilotPlans, nodePlans, mkeConfig };
}
