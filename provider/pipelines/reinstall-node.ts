import { CommandError, messageOf, reasonOf, TimeoutError, withAdvice } from "../basics/errors";
import { optional } from "../basics/optional";
import { CHECK } from "../model/health";
import type { KnownSettings, OperationRecord } from "../model/host";
import { nodeNamed } from "../model/named";
import { TURN_ANNOTATIONS } from "../model/turn";
import { annotateProgress } from "../stages/record-turn";
import type { ReinstallPlan } from "../stages/service/plan-reinstall";
import { lengthenLock } from "../stages/prove-lock";
import { markHost, recordServiceSettings, recordOf, recordReinstall } from "../stages/record-operation";
import {
    isRollbackQuorumSafe,
    ownMember,
    restorePreviousFiles,
    restartReinstalled,
    rewriteService,
    writeConfigAgain,
} from "../stages/service/reinstall-service";
import { writeEnvironment } from "../stages/service/environment";
import { dryRunReinstall } from "../stages/service/foresee-reinstall";
import { restartService } from "../stages/service/install-service";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import { changeEntry } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";
import { commandDeadline } from "../stages/timing";
import { around, pipeline, Result, step } from "./pipeline";
import { verifyRestarted, waitForRestarted } from "./restart";

/**
 * Writes new k0s settings, restarts k0s with them if necessary, and updates MkeConfig. The change is recorded on the
 * host so that an interrupted run can resume; the caller clears that record. If `stopped` is true, the service is
 * enabled and started instead of restarted.
 */
export const reinstallNode = pipeline(
    (operation: HostOperation, plan: ReinstallPlan, { stopped }: { readonly stopped: boolean }) => {
        const restart = plan.restart || stopped;
        const record: OperationRecord = { ...recordOf(operation, "reinstall"), restart, settings: plan.settings };
        return [
            step(recordReinstall, record),
            step(writeSettings, plan),
            restart && [step(restartWith, plan, stopped), step(verifyNodeOrRollBack, plan)],
            () => recordServiceSettings(operation, commandDeadline()),
            // k0s runs with its new settings, so a resumed run must not restart it again.
            restart && (() => markHost(operation, { ...record, restart: false }, commandDeadline())),
            plan.entry && step(changeEntry, plan.entry),
        ];
    },
);

export const RESTART_ONLY: ReinstallPlan = {
    ...{ unit: undefined, config: undefined, environment: false, entry: undefined },
    ...{ restart: true, rollbackFiles: [], settings: [], notes: [] },
};

/**
 * The plan that a dry run assumes when settings have changed: a restart. Only comparing the files on the host can show
 * that none is needed.
 */
export function expectedReinstall(): Result<ReinstallPlan | undefined> {
    return new Result<ReinstallPlan | undefined>(RESTART_ONLY);
}

/** Applies the current settings to an unfinished join, which may have failed because of the earlier ones (`before`). */
export const correctSettings = pipeline((_: HostOperation, before: KnownSettings) => {
    const plan = expectedReinstall();
    return [plan.from(dryRunReinstall, before), step(applyCorrection, plan)];
});

const applyCorrection = pipeline(
    (operation: HostOperation, plan: ReinstallPlan | undefined) =>
        plan && [
            step(writeSettings, plan),
            isVoter(operation) ? step(restartWith, plan, false) : restartService,
            // The interrupted join may already have written the host's MkeConfig entry with the old settings.
            plan.entry && step(changeEntry, plan.entry),
        ],
);

/** A voter already counts towards etcd's quorum, so it needs the same care on restart as a fully joined controller. */
function isVoter(operation: HostOperation): boolean {
    const own = ownMember(operation);
    return operation.kind === "controller" && own !== undefined && own.name !== "" && !own.learner;
}

const writeSettings = pipeline(({ log }: HostOperation, plan: ReinstallPlan) => [
    () => plan.notes.forEach((note) => log.line(note, "quiet")),
    plan.config && step(writeConfigAgain, plan.config),
    plan.environment && writeEnvironment,
    step(rewriteService, plan),
]);

const restartWith = pipeline(({ kind }: HostOperation, plan: ReinstallPlan, stopped: boolean) => {
    const restart = { begun: false };
    const orRollBack = (operation: HostOperation, run: () => Promise<void>): Promise<void> =>
        run().catch(async (error: unknown) => {
            throw restart.begun ? await rollBack(operation, plan, error, WHILE_STARTING) : error;
        });
    return [
        kind === "controller" && lengthenLock,
        around(orRollBack, [
            step(restartReinstalled, { stopped }, () => void (restart.begun = true)),
            waitForRestarted,
        ]),
        verifyRestarted,
    ];
});

/**
 * Restores the old settings if the node does not recover. If the Node was already NotReady before the restart, its
 * staying NotReady causes no rollback.
 */
const verifyNodeOrRollBack = pipeline((operation: HostOperation, plan: ReinstallPlan) => {
    const orRollBack = (_: HostOperation, run: () => Promise<void>): Promise<void> =>
        run().catch(async (error: unknown) => {
            throw await rollBack(operation, plan, error, AFTER_STARTING);
        });
    return [around(orRollBack, waitForRecovery), !wasReady(operation) && waitForNode];
});

/** Only a controller waits for its kubelet here. On a worker, `waitForRestarted` has already done so. */
const waitForRecovery = pipeline((operation: HostOperation) => [
    operation.kind === "controller" && waitForKubelet,
    wasReady(operation) && waitForNode,
]);

function wasReady({ clusterFacts, nodeName, progress }: HostOperation): boolean {
    return progress.baseline?.[CHECK.ready]?.status === "ok" || nodeNamed(clusterFacts.nodes, nodeName)?.ready === true;
}

/** `prepare` runs before the restart with the old settings, and `verify` checks the node afterwards. */
type RollbackSteps = Readonly<Record<"prepare" | "verify", (operation: HostOperation) => Promise<void>>>;

const WHILE_STARTING: RollbackSteps = { prepare: pipeline(() => []), verify: waitForRestarted };

/** By now the lock's Lease is back at its normal duration, so a controller extends it again for the second restart. */
const AFTER_STARTING: RollbackSteps = {
    prepare: pipeline(({ kind }: HostOperation) => kind === "controller" && lengthenLock),
    verify: pipeline((_: HostOperation) => [waitForRestarted, waitForRecovery]),
};

/**
 * Restores the old settings if the new ones may have caused the failure. Returns `cause`, with advice on which settings
 * the node has now.
 */
async function rollBack(
    operation: HostOperation,
    plan: ReinstallPlan,
    cause: unknown,
    steps: RollbackSteps,
): Promise<unknown> {
    const mayBeCausedBySettings = cause instanceof TimeoutError || cause instanceof CommandError;
    if (plan.rollbackFiles.length === 0 || !mayBeCausedBySettings) return cause;
    try {
        return withAdvice(cause, await restoreSettings(operation, plan, steps));
    } catch (error) {
        const why = messageOf(error);
        operation.log.warn(`the old settings could not be restored: ${why}`);
        return withAdvice(cause, `Its old settings could not be restored: ${why.split("\n", 1).join()}.`);
    }
}

async function restoreSettings(operation: HostOperation, plan: ReinstallPlan, steps: RollbackSteps): Promise<string> {
    const { log } = operation;
    if (!(await isRollbackQuorumSafe(operation, commandDeadline()))) {
        log.line("k0s is responding and other etcd members are unhealthy, so it is not restarted again", "quiet");
        return "It keeps its new settings: k0s is responding, and another restart is unsafe while other etcd members are unhealthy.";
    }
    await steps.prepare(operation);
    await restorePreviousFiles(operation, plan);
    try {
        await steps.verify(operation);
    } catch (error) {
        return `Its old settings were restored, but k0s does not come up with them either: ${reasonOf(error)}.`;
    }
    // Record that reverting the program needs no further restart. If this write fails, the only cost is that extra
    // restart.
    const { record } = operation.progress.marked ?? {};
    if (record?.kind === "reinstall")
        await markHost(operation, { ...record, restart: false }, commandDeadline()).catch(() => undefined);
    // Clear the annotation that makes other nodes wait for this restart. If the user reverts the program, Pulumi
    // updates the first controller before this one, and the annotation would block that update.
    if (operation.kind === "controller")
        await optional(annotateProgress(operation, { [TURN_ANNOTATIONS.restart]: null }));
    return "Its old settings were restored, and k0s runs with them.";
}
