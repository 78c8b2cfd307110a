import { findMemberByAddress } from "../../model/addresses";
import { countVoters, describeMemberHealth } from "../../decide/plans/plan-common";
import { majority } from "../../model/membership/majority";
import type { Deadline, WaitOptions } from "../../basics/deadline";
import { readCluster } from "../../cluster/cluster-view";
import { checkWrites } from "../health/writes";
import { recordStateBeforeKubelet } from "../node/wait-for-kubelet";
import type { HostOperation } from "../operation";
import { readK0sStatus } from "../reprobe";
import { waitWithDiagnosis } from "./wait-with-diagnosis";
import { restartK0s } from "./install-service";
import { failIfCrashLooping } from "./crash-loop";
import { requireStillStartable } from "./require-startable";
import { loggedStage, stage } from "../stage";
import { hostRefusal } from "../refusal";

const STAGE = "waiting for k0s";
/** k0s counts as crash looping after this many automatic restarts. An explicit start resets systemd's counter. */
const MAX_RESTARTS = 3;

/**
 * Waits until k0s responds and, on a controller, its etcd member is healthy. The Node's Ready condition cannot confirm
 * a start, because a Node stays Ready for 40 s after its kubelet has stopped (observed.md 5).
 */
export const waitForService = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    (operation: HostOperation, deadline: Deadline) => waitUntilResponding(operation, {}, deadline),
);

/**
 * Like `waitForService`, but continues even if the Pulumi engine has exited, for a restart whose outcome must be
 * observed.
 */
export const waitForRestartedService = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    (operation: HostOperation, deadline: Deadline) =>
        waitUntilResponding(operation, { isUninterruptible: true }, deadline),
    { runsAfterEngineExit: true },
);

async function waitUntilResponding(
    operation: HostOperation,
    options: Pick<WaitOptions<true>, "isUninterruptible">,
    deadline: Deadline,
): Promise<void> {
    await recordStateBeforeKubelet(operation, deadline);
    await waitWithDiagnosis<true>(operation, {
        stage: STAGE,
        deadline,
        ...options,
        poll: async () => {
            const status = await readK0sStatus(operation, deadline);
            if (status.state !== "responding") {
                await failIfCrashLooping(operation, { stage: STAGE, restarts: MAX_RESTARTS }, deadline);
                return { pendingReason: `k0s is not responding: ${status.reason}` };
            }
            if (operation.kind === "worker") return { done: true };
            const pendingReason = await checkWrites(operation, { interval: 500 });
            if (pendingReason !== undefined) return { pendingReason };
            const { members } = await readCluster(operation.cluster, {}, deadline);
            const member = findMemberByAddress(members, operation.peerAddress);
            return member?.health === "healthy" ? { done: true } : { pendingReason: "its etcd member is not healthy" };
        },
    });
}

/** Restarts k0s so that the kubelet registers its missing Node object again. */
export const restartToRegisterNode = loggedStage(
    "restarting k0s",
    ({ timeouts }) => timeouts.stop,
    async (operation: HostOperation, deadline: Deadline) => {
        await requireStillStartable(operation);
        if (operation.kind === "controller") await requireQuorumDuringRestart(operation, deadline);
        await restartK0s(operation, deadline);
    },
);

/** This voter is unavailable while it restarts, so the other voters must form a quorum without it (safety.md 8). */
async function requireQuorumDuringRestart(operation: HostOperation, deadline: Deadline): Promise<void> {
    const facts = await readCluster(operation.cluster, { lease: operation.heldLock.lease }, deadline);
    const { voters, healthy } = countVoters(facts);
    const member = findMemberByAddress(facts.members, operation.peerAddress);
    const otherHealthyVoters = member?.health === "healthy" ? healthy - 1 : healthy;
    // With one or two voters, every restart interrupts quorum, so refusing would make the repair impossible.
    if (voters <= 2 || otherHealthyVoters >= majority(voters)) return;
    throw hostRefusal(operation, {
        stage: "restarting k0s",
        what: "etcd would lose its quorum while this controller restarts",
        evidence: facts.members.map(describeMemberHealth),
        advice: "Repair the other controllers first.",
        concern: "quorum",
    });
}
