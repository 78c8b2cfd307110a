/** These waits decide whether a drop-in is rolled back, so they continue after Pulumi has exited (safety.md 18). */
import type { CriStatus } from "../../adapters/host/host-assets";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import type { HostContext } from "../operation";
import { nothingToDo, type Outcome, stage, stageValue } from "../stage";
import { COMMAND_SECONDS } from "../timing";

export const CRI_CHECK_STAGE = "checking containerd's CRI plugin";
const STAGE = "waiting for containerd to restart";
const PID_FILE = "/run/k0s/containerd.pid";
/** Milliseconds. k0s stops containerd 3 s after the last change to a drop-in, and starts it 5 s later (k0s 1.36.3). */
const RESTART_TIMEOUT = 15_000;

/**
 * k0s restarts containerd when a drop-in changes. Waits for that restart, so that the following health check tests the
 * new containerd.
 */
export const waitForContainerd = stage(
    STAGE,
    COMMAND_SECONDS,
    async ({ target }: HostContext, deadline: Deadline) => {
        const readPid = async (): Promise<string | undefined> =>
            (await target.readFile(PID_FILE, deadline))?.toString();
        const initialPid = await readPid();
        if (initialPid === undefined) return nothingToDo("k0s runs no containerd");
        const restartDeadline = deadline.within(RESTART_TIMEOUT);
        const poll = async (): Promise<PollResult<Outcome>> => {
            if ((await readPid()) !== initialPid) return { done: "restarted" };
            return restartDeadline.expired
                ? { done: nothingToDo("no restart is pending") }
                : { pendingReason: "it has not restarted" };
        };
        return waitFor({ stage: STAGE, host: target.address, deadline, poll, isUninterruptible: true });
    },
    { runsAfterEngineExit: true },
);

/**
 * Returns the first status that `isFinal` accepts, or the last one after 60 s. Kubernetes evicts the pods of a Node
 * without a runtime after five minutes, so `timeouts.ready` would be too long.
 */
export const awaitCriStatus = stage(
    CRI_CHECK_STAGE,
    2 * COMMAND_SECONDS,
    async ({ target }: HostContext, k0sPath: string, isFinal: (status: CriStatus) => boolean, deadline: Deadline) => {
        // The other half is for the last poll.
        const startDeadline = deadline.within(deadline.remaining / 2);
        const poll = async (): Promise<PollResult<CriStatus>> => {
            const status = await target.assets.criStatus(k0sPath, deadline);
            return isFinal(status) || startDeadline.expired ? { done: status } : { pendingReason: `it is ${status}` };
        };
        const wait = { stage: CRI_CHECK_STAGE, host: target.address, deadline, poll };
        return stageValue(await waitFor({ ...wait, isUninterruptible: true }));
    },
    { runsAfterEngineExit: true },
);
