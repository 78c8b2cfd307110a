/** The advice for a refusal over losses. The way that loses nothing comes first, and the override last. */
import { shortList } from "../../basics/text";
import { isVolumeLoss, type VolumeEvidence } from "../../decide/workloads/losses";
import type { Loss, LossKind } from "../../decide/workloads/protection";
import { LOCK_NAMESPACE } from "../../lock";
import type { Operation } from "../operation";
import { UNRECOVERED_SELECTOR } from "./drain-records";
import { overrideCommand, timeoutAdvice } from "./overrides";

const FIXES: Partial<Record<LossKind, string>> = {
    "bare-pod": "Delete the pod, or run it from a Deployment.",
    "cannot-return": "Fix the pod that is not Ready first.",
    "daemon-set": "Fix the DaemonSet on the remaining nodes, or revert the change.",
    "next-pod":
        "Check why its operator creates no pod. If the workload is meant to have fewer pods now, run " +
        `\`kubectl -n ${LOCK_NAMESPACE} delete lease -l ${UNRECOVERED_SELECTOR}\`.`,
};

export function adviceFor(
    operation: Operation,
    stopping: readonly Loss[],
    otherAffectedNodes: readonly string[] = [],
): string[] {
    const volumes = stopping.filter(isVolumeLoss).map(({ volume }) => volume);
    const otherLosses = stopping.filter((loss) => !isVolumeLoss(loss));
    const fixes = new Set(otherLosses.map(({ kind }) => FIXES[kind] ?? "Fix these pods, and run `pulumi up` again."));
    const waitAdvice = operation.inputs.drain.recreateClaims
        ? `, or ${timeoutAdvice(operation)} to wait for a resynchronisation`
        : "";
    // The volumes here may be the last copies of a database, so no command is offered to give them up.
    if (volumes.some(({ peers }) => peers === "degraded"))
        return [
            "This node may hold the last good copy. Get the other replicas Ready first: if one has lost its Node, delete its claim and " +
                `its pod. Then run \`pulumi up\` again${waitAdvice}.`,
            ...fixes,
        ];
    if (volumes.length === 0) return [...fixes, `To continue regardless, run ${overrideCommand(operation)}.`];
    // With `deleteLocalData`, waiving the other nodes would also give up the databases that it could have moved.
    const nodeNames = [operation.nodeName, ...(operation.inputs.drain.deleteLocalData ? [] : otherAffectedNodes)];
    return [
        volumeAdvice(operation, volumes),
        ...fixes,
        `Only if their data is no longer needed, give up the volumes of ${shortList(nodeNames)} with ${overrideCommand(operation, nodeNames)}.`,
    ];
}

/** Suggests `drain.deleteLocalData` only if it would permit the removal, which it does not for a single replica. */
function volumeAdvice({ handover }: Operation, volumes: readonly VolumeEvidence[]): string {
    if (volumes.every(({ isLocal }) => !isLocal))
        return "Add a node that the volume can attach to, or revert the change.";
    if (volumes.some(({ isLocal }) => !isLocal))
        return "Move the local data, delete its claim and add a node that the other volumes can attach to, or revert the change.";
    if (volumes.some(({ peers }) => peers !== "ready"))
        return "Move the data and delete the claim, or revert the change.";
    // A node that is no longer in the program has only its stored settings.
    const how =
        handover?.isStillDeclared === true
            ? 'set `drain.deleteLocalData: "recreate"`'
            : 'revert the change, store `drain.deleteLocalData: "recreate"` for this node with `pulumi up`, and repeat the change';
    return `If the application resynchronises from its peers, ${how}: that moves one replica at a time. Otherwise move the data and delete the claim, or revert the change.`;
}
