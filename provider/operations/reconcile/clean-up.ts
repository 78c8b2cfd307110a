import { reasonOf } from "../../basics/errors";
import { runRounds } from "./loop";
import { type ManagedNode, newNode, type Session } from "./session";
import { logOf } from "./target";

/**
 * Undoes what an operation did to other nodes in expectation of their turn. It connects again, because the operation
 * has ended, and runs despite a failure or Ctrl-C. If it fails, it only warns about the `leftover`.
 */
export async function cleanUpAfter(
    { run, inputs, state }: Pick<ManagedNode, "run" | "inputs" | "state">,
    leftover: string,
    cleanUp: (session: Session) => Promise<unknown>,
): Promise<void> {
    try {
        const node: ManagedNode = { ...newNode(run, inputs, state), isUnderway: true };
        await runRounds(node, "read", async (session) => ({ done: await cleanUp(session) }));
    } catch (error) {
        logOf(inputs).warn(`${leftover} until the next \`pulumi up --refresh\`: ${reasonOf(error)}`);
    }
}
