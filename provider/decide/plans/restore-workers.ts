/** What a restore does with each worker (safety.md 33). */
import { shareAddress } from "../../model/addresses";
import { registeredName } from "../../model/host";
import { isOlder, minorsBehind } from "../../model/k0s-version";
import { isController } from "../state/identity";
import { hasK0sState } from "./bootstrap";
import { installedVersion } from "./plan-upgrade";
import { isOfCluster, isProbed, survivors } from "./restore-hosts";
import type { ProbedNode, RestoreSituation, SurveyedNode, WorkerPlan } from "./restore-types";

export function planWorkers(situation: RestoreSituation, version: string): WorkerPlan {
    const { others, backup, settings } = situation;
    // The old cluster's surviving controllers, which the restore fences (stops and resets).
    const fenced = survivors(situation);
    const hosts = others.filter(isProbed).filter((node) => !isController(node.host) && !fenced.includes(node));
    const own = hosts.filter(({ host }) => isOfCluster(host, backup));
    // Reset a worker on a newer minor version: the backup has no worker profile for that version, which may also have
    // migrated the kubelet's and containerd's data. Reset a worker on an older minor version if it uses node-local load
    // balancing: its profile is not updated, so it would keep connecting to the lost controllers.
    const resetWorkers = own.filter(({ host }) => {
        const behind = minorsBehind(installedVersion(host) ?? "", version);
        return behind < 0 || (behind > 0 && settings.apiAccess === "node-local");
    });
    const workers = own
        .filter((node) => !resetWorkers.includes(node))
        .filter(({ host }) => host.units.worker !== undefined && host.data.kubeletConf);
    return {
        workers,
        revertedWorkers: workers.filter(({ host }) => isOlder(version, host.binary?.version ?? version)),
        resetWorkers,
        blankWorkers: hosts.filter(
            (node) => node.inputs.role === "worker" && !hasK0sState(node.host) && !resetWorkers.includes(node),
        ),
    };
}

export function unreachableWorkers({ others }: RestoreSituation): SurveyedNode[] {
    return others.filter((node) => node.inputs.role === "worker" && !isProbed(node));
}

export function workerWarnings(situation: RestoreSituation, plan: WorkerPlan): string[] {
    const { backup, gone, others } = situation;
    const hostOf = ({ inputs }: SurveyedNode): string => inputs.host;
    const isGone = ({ addresses }: SurveyedNode): boolean => shareAddress(addresses, gone);
    const planned = [...plan.workers, ...plan.resetWorkers, ...plan.blankWorkers, ...survivors(situation)];
    const broken = others.filter(isProbed).filter((node) => node.inputs.role === "worker" && !planned.includes(node));
    const isUnknown = ({ host }: ProbedNode): boolean => !backup.nodeNames.includes(registeredName(host));
    const late = plan.workers.filter(isUnknown).map(hostOf);
    return [
        ...unreachableWorkers(situation)
            .filter((node) => !isGone(node))
            .map(({ inputs, failure }) => `worker ${inputs.host} is not redirected: ${failure}`),
        ...broken.map((node) => `worker ${hostOf(node)} is not redirected: its k0s service or kubelet.conf is missing`),
        ...plan.workers
            .filter(isGone)
            .map((node) => `--gone is ignored for ${hostOf(node)}, which is a reachable worker`),
        ...(late.length === 0
            ? []
            : [
                  `the backup has no Node for ${late.join(", ")}. They register again, and the pods that run on them are stopped`,
              ]),
    ];
}
