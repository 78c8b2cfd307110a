/**
 * containerd can parse a drop-in and still fail to load its CRI plugin with it, for example if `mirrors` is set beside
 * `config_path`. The kubelet then manages no pod, and k0s cannot start again. So the old drop-ins are restored.
 */
import { bestEffort } from "../basics/best-effort";
import { CommandError, reasonOf } from "../basics/errors";
import { shortList } from "../basics/text";
import { settleEffects } from "../effects";
import { CRI_CHECK_STAGE, findCriProblem, restoreDropIns, type SavedDropIns } from "../stages/files/saved-drop-ins";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { action } from "../stages/stage";

/** Call after containerd has restarted. Unless its CRI plugin has loaded, restores the drop-ins and throws. */
export const requireCriOrRollBack = action(
    async (operation: HostOperation, saved: SavedDropIns | undefined) => {
        if (saved === undefined) return;
        const problem = await findCriProblem(operation, saved.k0sPath);
        if (problem === undefined) return;
        throw new CommandError({
            stage: CRI_CHECK_STAGE,
            host: operation.target.address,
            what: `${problem} after the change to ${shortList(saved.files.map(({ path }) => path))}`,
            // containerd's errors may quote a password in the drop-in, so the log is not included.
            advice: [
                await rollBack(operation, saved),
                `Search the journal of k0s${operation.kind} for \`failed to load plugin\` or \`containerd:\`, then correct or revert \`files\`.`,
            ],
            topic: "configuration-files",
        });
    },
    () => [CRI_CHECK_STAGE],
);

/** Returns a description of the outcome, for the error message. */
async function rollBack(operation: HostOperation, saved: SavedDropIns): Promise<string> {
    try {
        await restoreDropIns(operation, saved);
    } catch (error) {
        return `The rollback to the old drop-ins failed: ${reasonOf(error)}.`;
    }
    // A revert of the program starts at the first controller, which this controller's annotation would block.
    if (operation.kind === "controller")
        await bestEffort(waitForNode(operation).then(() => settleEffects(operation, "rolled-back")));
    return "The old drop-ins were restored, and containerd works with them.";
}
