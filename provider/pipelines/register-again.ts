import { findNodeByName } from "../model/membership/node-lookup";
import { isNodeLost } from "../stages/node/missing-node";
import { type HostOperation, runsWorkloads } from "../stages/operation";
import { restartToRegisterNode, waitForService } from "../stages/service/wait-for-service";
import { pipeline, step, StepResult } from "./pipeline";

/** For a resumed join: restarts k0s if its kubelet has been running since an earlier run, but has no Node. */
export const registerLostNode = pipeline((operation: HostOperation) => {
    const { hostFacts, clusterFacts, nodeName } = operation;
    const wasRunning = runsWorkloads(operation) && hostFacts.status.state === "responding";
    if (!wasRunning || findNodeByName(clusterFacts.nodes, nodeName) !== undefined) return [];
    const isLost = new StepResult(false);
    return [isLost.captureFrom(isNodeLost), step(restartIfLost, isLost)];
});

const restartIfLost = pipeline(
    (_: HostOperation, isLost: boolean) => isLost && [restartToRegisterNode, waitForService],
);
