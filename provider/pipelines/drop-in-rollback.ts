/**
 * containerd can parse a drop-in and still fail to load its CRI plugin with it, for example if `mirrors` is set beside
 * `config_path`. The kubelet then manages no pod, and k0s cannot start again. So the old drop-ins stay on the host until
 * the plugin has loaded with the new ones, and are restored otherwise.
 */
import type { CriStatus } from "../adapters/host/host-assets";
import { bestEffort } from "../basics/best-effort";
import { CommandError, isFailure, NO_CONNECTION, reasonOf } from "../basics/errors";
import { shortList } from "../basics/text";
import { isInOutage } from "../decide/settings/write-watch";
import { settleEffects } from "../effects";
import type { SavedDropIn } from "../model/machine/saved-drop-ins";
import { awaitCriStatus, CRI_CHECK_STAGE, waitForContainerd } from "../stages/files/containerd-restart";
import {
    discardSavedDropIns,
    hasSavedDropIns,
    readSavedDropIns,
    restoreDropIns,
    saveDropIns,
    touchDropIn,
} from "../stages/files/saved-drop-ins";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { action } from "../stages/stage";
import { commandDeadline } from "../stages/timing";
import { k0sPathIfContainerdRuns } from "../stages/upgrade/image-bundles";
import { around, pipeline, step, type Steps } from "./pipeline";

interface DropInTrial {
    /** The steps write or delete a drop-in. Otherwise, an earlier step or run may have done so. */
    readonly writesDropIns: boolean;
    /** A later step may supply what the drop-ins need, and checks them instead. */
    readonly isCheckPostponed?: boolean;
}

/** Runs the steps, and then checks all drop-ins that have changed since the plugin last worked, also after a failure. */
export const withDropInRollback = pipeline(
    (operation: HostOperation, steps: Steps<HostOperation>, { writesDropIns, isCheckPostponed }: DropInTrial) => {
        // If k0s is running, it restarts containerd when a drop-in changes.
        const restartsContainerd = writesDropIns && operation.hostFacts.status.state === "responding";
        const isOnTrial = restartsContainerd || hasSavedDropIns(operation);
        return [
            writesDropIns && saveDropIns,
            around(checkAfterFailure, [steps, restartsContainerd && waitForContainerd]),
            isOnTrial && isCheckPostponed !== true && step(requireCriOrRollBack, { hasRestarted: restartsContainerd }),
        ];
    },
);

async function checkAfterFailure(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        // The next run has the saved drop-ins too, and rejected writes must be repaired without delay.
        const hasAccess = !isFailure(error, NO_CONNECTION, "lock");
        const mayCheck = hasAccess && !isInOutage(operation.progress.writeWatch);
        if (!mayCheck || !hasSavedDropIns(operation) || !isFailure(error)) throw error;
        const check = waitForContainerd(operation).then(() => checkOrRollBack(operation, { hasRestarted: true }));
        const failure = await bestEffort(check);
        throw failure === undefined ? error : error.withAddedAdvice(`Also, ${failure.what}. ${failure.outcome}`);
    }
}

interface CriCheck {
    /** containerd has restarted since the host last changed. */
    readonly hasRestarted: boolean;
}

const requireCriOrRollBack = action(
    async (operation: HostOperation, check: CriCheck) => {
        const failure = await checkOrRollBack(operation, check);
        if (failure === undefined) return;
        throw new CommandError({
            stage: CRI_CHECK_STAGE,
            host: operation.target.address,
            what: failure.what,
            // containerd's errors may quote a password in the drop-in, so the log is not included.
            advice: [
                failure.outcome,
                `Search the journal of k0s${operation.kind} for \`failed to load plugin\` or \`containerd:\`, then correct or revert \`files\`.`,
                failure.status === "unreachable" ? "If containerd is only slow, raise `timeouts.connect`." : undefined,
            ],
            timeoutsToRaise: failure.status === "unreachable" ? ["timeouts.connect"] : [],
            topic: "configuration-files",
        });
    },
    () => [CRI_CHECK_STAGE],
);

interface CriFailure {
    readonly status: CriStatus;
    readonly what: string;
    /** The result of the rollback, as a sentence. */
    readonly outcome: string;
}

/** Returns undefined if the plugin has loaded, if nothing is saved, or if k0s is not running. */
async function checkOrRollBack(operation: HostOperation, { hasRestarted }: CriCheck): Promise<CriFailure | undefined> {
    const k0sPath = k0sPathIfContainerdRuns(operation);
    const files = await readSavedDropIns(operation);
    if (k0sPath === undefined || files.length === 0) return undefined;
    // containerd loads the plugin only when it starts, and what the drop-ins need may have arrived since.
    if (!hasRestarted && (await operation.target.assets.criStatus(k0sPath, commandDeadline())) !== "loaded") {
        await touchDropIn(operation, files);
        await waitForContainerd(operation);
    }
    const status = await awaitCriStatus(operation, k0sPath, (found) => found !== "unreachable");
    if (status === "loaded") return discardSavedDropIns(operation).then(() => undefined);
    const problem = status === "failed" ? "containerd's CRI plugin does not load" : "containerd does not respond";
    const what = `${problem} after the change to ${shortList(files.map(({ path }) => path))}`;
    return { status, what, outcome: await rollBack(operation, k0sPath, files) };
}

async function rollBack(operation: HostOperation, k0sPath: string, files: readonly SavedDropIn[]): Promise<string> {
    try {
        await restoreDropIns(operation, files);
        if ((await awaitCriStatus(operation, k0sPath, (found) => found === "loaded")) !== "loaded")
            return "The old drop-ins were restored, but containerd does not work with them either.";
    } catch (error) {
        return `The rollback to the old drop-ins failed: ${reasonOf(error)}.`;
    }
    await bestEffort(discardSavedDropIns(operation));
    // A revert of the program starts at the first controller, which this controller's annotation would block.
    if (operation.kind === "controller")
        await bestEffort(waitForNode(operation).then(() => settleEffects(operation, "rolled-back")));
    return "The old drop-ins were restored, and containerd works with them.";
}
