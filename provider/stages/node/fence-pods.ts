import type { Deadline } from "../../basics/deadline";
import { formatCount } from "../../basics/text";
import { claimsOf } from "../../decide/workloads/volumes";
import type { PlannedMove } from "../../model/drains/volume-moves";
import { hasFinished, qualifiedName } from "../../model/drains/workloads";
import type { HostOperation } from "../operation";
import { loggedStage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { gracePeriodOf } from "./drain-round";

/** Kubernetes' default for `terminationGracePeriodSeconds`. */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * Does the work of a kubelet that is down: stops the host's containers, and then deletes the pods that use the moved
 * claims. Without the proof that they have stopped, a StatefulSet could run one replica twice.
 */
export const fencePods = loggedStage(
    "stopping the containers",
    COMMAND_SECONDS,
    async (
        { cluster: { kube }, heldLock, inputs, nodeName, target }: HostOperation,
        moves: readonly PlannedMove[],
        deadline: Deadline,
    ) => {
        const pods = await kube.workloads.podsOn(nodeName);
        const claims = moves.flatMap((move) => move.claims.map(qualifiedName));
        const graceSeconds = Math.max(2, Math.ceil(gracePeriodOf(inputs.drain) ?? DEFAULT_GRACE_SECONDS));
        // The script waits that long after each of its two signals.
        deadline.extendTo((2 * graceSeconds + COMMAND_SECONDS) * 1000);
        await heldLock.assertHeld();
        await target.stopPods(
            inputs,
            pods.map(({ uid }) => uid),
            graceSeconds,
            deadline,
        );
        const users = pods.filter((pod) => !hasFinished(pod) && claimsOf(pod).some((claim) => claims.includes(claim)));
        for (const pod of users) await kube.deletePod(pod, 0);
        return `${formatCount(users.length, "pod")} deleted`;
    },
    { retriesApi: true },
);
