/** A destroy removes its workers one after another. A volume that would stop a later one must stop the first. */
import { losses } from "../../decide/workloads/losses";
import { findNodeByName } from "../../model/membership/node-lookup";
import { readSteadyNodes } from "../volumes/hosts";
import { readVolumes } from "./check-losses";
import { readHostData } from "./host-data";
import { erasurePolicyOf } from "./overrides";
import { findLackOfNode } from "./plan-deletions";
import { lossCheck, requireNoStoppingLoss, type Subject } from "./refuse-losses";

/** Finds what is certain without the other workers' hosts. Each of them repeats the full check before its own drain. */
export const checkVolumesOfOtherWorkers = lossCheck(async (operation: Subject) => {
    const { handover, drainMemory, clusterFacts, inputs, progress } = operation;
    if (handover?.partialDestroy === undefined) return;
    for (const { nodeName, host, drain } of handover.partialDestroy.otherWorkers) {
        if (drainMemory.passedVolumeChecks.has(nodeName)) continue;
        const listed = findNodeByName(clusterFacts.nodes, nodeName);
        const node =
            listed?.ready === false ? findNodeByName(await readSteadyNodes(operation, nodeName), nodeName) : listed;
        if (node?.ready !== true) continue;
        const other: Subject = {
            ...operation,
            nodeName,
            inputs: { ...inputs, host, drain },
            handover: { ...handover, isServing: true },
            progress: { ...progress },
            isDryRun: true,
        };
        const policy = { ...erasurePolicyOf(other), verdict: `the run stops before it erases ${operation.nodeName}` };
        if (policy.protection === "none") continue;
        await requireNoStoppingLoss(other, policy, async () => {
            const { volumes, otherAffectedNodes } = await readVolumes(other, node);
            const judged = volumes.map((volume) => ({ ...volume, obstacle: findLackOfNode(other, volume) }));
            const hostData = (await operation.volumesOf(node)) && (await readHostData(other, node));
            return {
                losses: losses({ nodeName, drain, volumes: judged, hostData, isFinal: !drain.enabled }),
                otherAffectedNodes,
            };
        });
        drainMemory.passedVolumeChecks.add(nodeName);
    }
});
