import { type Deadline, waitFor } from "../../basics/deadline";
import type { HostContext } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "waiting for containerd to restart";
const PID_FILE = "/run/k0s/containerd.pid";
/** Milliseconds. k0s stops containerd 3 s after the last change to a drop-in, and starts it 5 s later (k0s 1.36.3). */
const RESTART_TIMEOUT = 15_000;

/**
 * k0s restarts containerd when a drop-in changes. Waits for that restart, so that the following health check tests the
 * new containerd.
 */
export const waitForContainerd = stage(STAGE, COMMAND_SECONDS, async ({ target }: HostContext, deadline: Deadline) => {
    const readPid = async (): Promise<string | undefined> => (await target.readFile(PID_FILE, deadline))?.toString();
    const initialPid = await readPid();
    if (initialPid === undefined) return nothingToDo("k0s runs no containerd");
    const restartDeadline = deadline.within(RESTART_TIMEOUT);
    return waitFor<Outcome>({
        stage: STAGE,
        host: target.address,
        deadline,
        poll: async () => {
            if ((await readPid()) !== initialPid) return { done: "restarted" };
            return restartDeadline.expired
                ? { done: nothingToDo("no restart is pending") }
                : { pendingReason: "it has not restarted" };
        },
    });
});
