/**
 * Decides what happens to each worker when a backup is restored onto a controller (safety.md 33). The workers still try
 * to reach the old controllers, so each must be "redirected" (pointed at the restored controller) or reset.
 *
 * `situation.others` holds the hosts that the user has listed, except the host that receives the backup. Each is a
 * `SurveyedNode`. A host that could be inspected over SSH is also a `ReachableNode`.
 */
import { formatMessage } from "../../basics/message";
import { formatList } from "../../basics/text";
import { haveCommonAddress } from "../../model/addresses";
import { registeredNodeName } from "../../model/host";
import { isOlder, minorsBehind } from "../../model/versions/k0s-version";
import { isController } from "../identity/identity";
import { hasK0sState } from "../join/bootstrap";
import { installedVersion } from "../upgrade/plan-upgrade";
import { belongsToBackupCluster, isProbed, survivingControllers } from "./restore-hosts";
import type { ReachableNode, RestoreSituation, SurveyedNode, WorkerPlan } from "./restore-types";

/**
 * Groups the reachable workers by what they need. `version` is the k0s version of the restored cluster.
 * - `workers` are redirected.
 * - `downgradedWorkers` are those `workers` that run a newer patch release. They are also downgraded to `version`.
 * - `resetWorkers` run an incompatible minor version. They are reset, and the next `pulumi up` joins them again.
 * - `blankWorkers` have no k0s, so only their Nodes are deleted.
 */
export function planWorkers(situation: RestoreSituation, version: string): WorkerPlan {
    const { others, backup, settings } = situation;
    // The old cluster's surviving controllers, which the restore fences (stops and resets).
    const fencedControllers = survivingControllers(situation);
    const workerHosts = others
        .filter(isProbed)
        .filter((node) => !isController(node.host) && !fencedControllers.includes(node));
    const clusterWorkers = workerHosts.filter(({ host }) => belongsToBackupCluster(host, backup));
    // k0s stores the workers' configuration in a "worker profile" ConfigMap for each minor version. A worker is reset
    // in two cases:
    // - Its minor version is newer (negative lag). The backup has no profile for that version. The newer k0s may also
    //   have migrated the kubelet's and containerd's data.
    // - Its minor version is older, and the cluster uses node-local load balancing. The restored controller does not
    //   update the older profile, so the worker would keep connecting to the lost controllers.
    const resetWorkers = clusterWorkers.filter(({ host }) => {
        const minorVersionLag = minorsBehind(installedVersion(host) ?? "", version);
        return minorVersionLag < 0 || (minorVersionLag > 0 && settings.apiAccess === "node-local");
    });
    const workers = clusterWorkers
        .filter((node) => !resetWorkers.includes(node))
        .filter(({ host }) => host.units.worker !== undefined && host.data.kubeletConf);
    return {
        workers,
        downgradedWorkers: workers.filter(({ host }) => isOlder(version, host.binary?.version ?? version)),
        resetWorkers,
        blankWorkers: workerHosts.filter(
            (node) => node.inputs.role === "worker" && !hasK0sState(node.host) && !resetWorkers.includes(node),
        ),
    };
}

export function unreachableWorkers({ others }: RestoreSituation): SurveyedNode[] {
    return others.filter((node) => node.inputs.role === "worker" && !isProbed(node));
}

export function workerWarnings(situation: RestoreSituation, plan: WorkerPlan): string[] {
    const { backup, goneAddresses, others } = situation;
    const addressOf = ({ inputs }: SurveyedNode): string => inputs.host;
    // The user has declared the host permanently lost, with the `--gone` option.
    const isGone = ({ addresses }: SurveyedNode): boolean => haveCommonAddress(addresses, goneAddresses);
    const plannedNodes = [
        ...plan.workers,
        ...plan.resetWorkers,
        ...plan.blankWorkers,
        ...survivingControllers(situation),
    ];
    const brokenWorkers = others
        .filter(isProbed)
        .filter((node) => node.inputs.role === "worker" && !plannedNodes.includes(node));
    const isMissingFromBackup = ({ host }: ReachableNode): boolean =>
        !backup.nodeNames.includes(registeredNodeName(host));
    const hostsMissingFromBackup = plan.workers.filter(isMissingFromBackup).map(addressOf);

    const warnings: string[] = [];
    for (const node of unreachableWorkers(situation)) {
        if (!isGone(node)) warnings.push(`worker ${addressOf(node)} is not redirected: ${node.probeFailure}`);
    }
    for (const node of brokenWorkers)
        warnings.push(`worker ${addressOf(node)} is not redirected: its k0s service or kubelet.conf is missing`);
    for (const node of plan.workers.filter(isGone))
        warnings.push(`--gone is ignored for ${addressOf(node)}, which is a reachable worker`);
    if (hostsMissingFromBackup.length > 0) {
        warnings.push(
            formatMessage({
                what: `the backup has no Node for ${formatList(hostsMissingFromBackup)}`,
                advice: "They register again, and the pods that run on them are stopped.",
            }),
        );
    }
    return warnings;
}
