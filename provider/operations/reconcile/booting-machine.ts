/** Waits for a new node's machine, which may still be booting or installing its authorized key. */
import { setTimeout as sleep } from "node:timers/promises";
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { requireEngine } from "../../basics/engine";
import { withProgressLog } from "../../basics/progress";
import type { ManagedNode } from "./session";
import { logOf, openTarget } from "./target";

const STAGE = "waiting for SSH";
/** Milliseconds. A machine that is up normally accepts the login sooner, and causes no log line. */
const CHECK_INTERVAL = 2000;

/**
 * Returns once a create with unlimited connection attempts has logged in. Call before the search for a helper
 * controller, which may ask this host and has a shorter limit.
 */
export async function awaitBootingMachine(node: ManagedNode): Promise<void> {
    const { host, connection, timeouts } = node.inputs;
    if (node.isNew !== true || connection.dialErrorLimit >= 0) return;
    const log = logOf(node.inputs);
    const logIn = async (deadline: Deadline): Promise<void> => {
        const login = openTarget(node).hostKeyFingerprint(deadline);
        const isPending = (): Promise<boolean> =>
            Promise.race([login.then(() => false), sleep(CHECK_INTERVAL, true, { ref: false })]);
        if (!(await isPending())) return;
        log.line(
            `waiting up to ${timeouts.connect} s (\`timeouts.connect\`) for ${host} to boot and accept the SSH login`,
        );
        // The connection attempts themselves do not notice that the run has stopped.
        do {
            throwIfCancelled(STAGE);
            await requireEngine(STAGE, "the wait was cancelled");
        } while (await isPending());
    };
    await withProgressLog(log, STAGE, Deadline.afterSeconds(timeouts.connect, "timeouts.connect"), logIn);
}
