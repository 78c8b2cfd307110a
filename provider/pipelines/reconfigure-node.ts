/**
 * A reconfiguration changes the k0s settings (flags, taints, k0s.yaml and environment) of a node that stays in the
 * cluster. New settings can keep k0s from starting, so a failed restart is rolled back to the old settings.
 *
 * After the restart, the node is checked in this order:
 * - `waitForK0sAfterRestart`: k0s responds. A controller accepts writes and its etcd member is healthy, or a worker's kubelet runs.
 * - `verifyAfterRestart`: for a controller, the etcd cluster and the Kubernetes API work. For a worker, the operation
 *   still holds its lock. A failure here causes no rollback.
 * - `waitForKubelet`: a controller's kubelet runs, although its Node may still be NotReady.
 * - `waitForNode`: the Node is Ready and runs pods.
 *
 * Progress is recorded in the marker, so that an interrupted run can resume. Each `pipeline` returns a list of steps,
 * in which `false` and `undefined` are skipped. `step(f, x)` stands for the call `f(operation, x)`.
 */
import { type Failure, isFailure, messageOf, type MkeError, NO_CONNECTION, reasonOf } from "../basics/errors";
import { bestEffort } from "../basics/best-effort";
import { formatMessage } from "../basics/message";
import { omitUndefined } from "../basics/omit-undefined";
import { ownershipMarkerOf } from "../decide/identity/identity";
import { adviseOnChanges } from "../decide/settings/write-outage";
import { isInOutage } from "../decide/settings/write-watch";
import { settleEffects } from "../effects";
import { withRollbackLock } from "../lock/rollback-lock";
import { usesDynamicConfig } from "../model/machine/flags";
import { HEALTH_CHECK } from "../model/checks/health";
import { type OperationRecord, RECONFIGURE } from "../model/host";
import { findNodeByName } from "../model/membership/node-lookup";
import { ENCRYPTION } from "../model/settings/table";
import { adviseOnNewKeys, findNewKeyUse } from "../stages/encryption/key-rollback";
import { waitForProcesses } from "../stages/health/processes";
import { judgeWrites, outageError, requireWrites } from "../stages/health/writes";
import { protectLaterEdits } from "../stages/service/later-edits";
import { listEtcdPeers, recordRollback } from "../stages/service/restore-point";
import type { ReconfigurePlan } from "../stages/service/plan-reconfigure";
import { extendLockLease } from "../stages/hold-lock";
import {
    writeHostMarker,
    captureAppliedSettings,
    buildOperationRecord,
    recordReconfigure,
} from "../stages/record-operation";
import {
    isRollbackQuorumSafe,
    restoreAndRestart,
    restorePreviousFiles,
    restartWithNewSettings,
    rewriteService,
    rewriteConfig,
    rewriteDynamicConfig,
} from "../stages/service/reconfigure-service";
import { writeEnvironment } from "../stages/service/environment";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import { waitForMkeDefragmentation } from "../stages/mke/leaving-controller";
import { updateMkeHostFlags } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";
import { action } from "../stages/stage";
import { commandDeadline } from "../stages/timing";
import { REMOVALS_STAY, writeCommonObject, writeCommonSettings } from "../stages/upgrade/settings";
import { pipeline, runSteps, StepResult, step, type Steps, concurrently, titlesOf } from "./pipeline";
import { verifyAfterRestart, waitForK0sAfterRestart } from "./restart";

interface ReconfigureOptions {
    readonly stopped: boolean;
    /** Makes the same restart change k0s's version. `ownRestart`, if any, replaces `restartOrRollBack`. */
    readonly version?: Readonly<Record<"replaceBinary" | "recovery" | "ownRestart", Steps<HostOperation>>>;
}

/**
 * Writes the new settings, restarts k0s if necessary, and updates the node's entry in MKE's MkeConfig object. The
 * caller must clear the operation's record from the marker afterwards. If `stopped` is true, the service is enabled and
 * started instead of restarted.
 */
export const reconfigureNode = pipeline(
    (operation: HostOperation, plan: ReconfigurePlan, { stopped, version }: ReconfigureOptions) => {
        const restart = plan.restart || stopped;
        const record: OperationRecord = {
            ...buildOperationRecord(operation, RECONFIGURE),
            restart,
            settings: plan.settings,
            ...omitUndefined({ isReverted: ownershipMarkerOf(operation.hostFacts)?.operation?.isReverted }),
        };
        // k0s must not start with an outdated ClusterConfig object. One that is in use is changed only after the restart
        // has succeeded, because the restart's rollback restores only files.
        const wasDynamic = usesDynamicConfig(operation.hostFacts.units.controller?.args ?? []);
        const { common, dynamicConfig } = plan;
        const object = new StepResult(dynamicConfig ?? {});
        const writeObject = dynamicConfig && step(rewriteDynamicConfig, object);
        return [
            restart && !stopped && waitForMkeDefragmentation,
            step(recordReconfigure, record),
            !wasDynamic && writeObject,
            version && [
                // The new version's scheduler, controller manager and kubelet get their settings from the object.
                common?.object && object.captureFrom(writeCommonObject, common.object, object.value),
                common && step(writeCommonSettings, common.files),
                version.replaceBinary,
            ],
            step(writeSettings, plan),
            restart && [
                version?.ownRestart ||
                    step(restartOrRollBack, plan, { stopped, recovery: version?.recovery ?? waitForRecovery }),
                // If the Node was NotReady before, the new settings are not to blame, so this causes no rollback.
                !wasReady(operation) && waitForNode,
            ],
            wasDynamic && writeObject,
            () => captureAppliedSettings(operation, commandDeadline()),
            // k0s runs with its new settings, so a resumed run must not restart it again.
            restart && (() => writeHostMarker(operation, { ...record, restart: false }, commandDeadline())),
            plan.mkeHostChange && step(updateMkeHostFlags, plan.mkeHostChange),
        ];
    },
);

export const RESTART_ONLY_PLAN: ReconfigurePlan = {
    unit: undefined,
    config: undefined,
    environment: false,
    mkeHostChange: undefined,
    restart: true,
    rollbackFiles: [],
    changes: [],
    settings: [],
    notes: [],
    warnings: [],
};

/**
 * The real plan depends on the host's files, so it is unknown when a list of steps is built. This returns a variable
 * that one step fills in (`captureFrom`) and later steps read. The `inspect` command lists steps without running them,
 * so it assumes a plain restart instead.
 */
export function assumedReconfigurePlan(): StepResult<ReconfigurePlan | undefined> {
    return new StepResult<ReconfigurePlan | undefined>(RESTART_ONLY_PLAN);
}

export const writeSettings = pipeline(({ log }: HostOperation, plan: ReconfigurePlan) => [
    () => plan.notes.forEach((note) => log.line(note, "quiet")),
    plan.config && step(rewriteConfig, plan.config),
    plan.environment && writeEnvironment,
    step(rewriteService, plan),
]);

interface RestartOptions {
    readonly stopped: boolean;
    /** Waits for the node once k0s responds. Absent for an unfinished join, which waits for the node later. */
    readonly recovery?: Steps<HostOperation>;
}

/**
 * - `checking`: the restart has not begun.
 * - `starting`: k0s has yet to respond with the new settings.
 * - `confirming`: k0s responds, and the lock and the etcd cluster are verified.
 * - `recovering`: the node's processes and pods have yet to work again.
 */
type RestartPhase = "checking" | "starting" | "confirming" | "recovering";

export const restartOrRollBack = action(
    async (operation: HostOperation, plan: ReconfigurePlan, options: RestartOptions) => {
        let phase: RestartPhase = "checking";
        try {
            // The operation's lock is a Kubernetes Lease. Restarting a controller may interrupt the API, and the Lease
            // could then expire for lack of renewals. `verifyAfterRestart` restores the normal duration.
            if (operation.kind === "controller") await extendLockLease(operation);
            await restartWithNewSettings(operation, options, () => (phase = "starting"));
            await waitForK0sAfterRestart(operation);
            phase = "confirming";
            await verifyAfterRestart(operation);
            phase = "recovering";
            await runSteps(operation, options.recovery);
        } catch (error) {
            throw await rollBack(operation, plan, error, phase);
        }
    },
    (operation, _, options) =>
        titlesOf(operation, [
            step(restartWithNewSettings, options, () => undefined),
            [waitForK0sAfterRestart, verifyAfterRestart, options.recovery],
        ]),
);

/**
 * Waits until the node is back: its processes and its kubelet run, and its Node is Ready if it was Ready before. For a
 * worker, `waitForK0sAfterRestart` has already waited for the kubelet.
 */
const waitForRecovery = pipeline((operation: HostOperation) =>
    concurrently<HostOperation>(waitForProcesses, [
        operation.kind === "controller" && waitForKubelet,
        wasReady(operation) && waitForNode,
    ]),
);

/**
 * True if the Node was Ready before the change. `baseline` is the health that was recorded before the first attempt,
 * which may have been in an earlier run. `clusterFacts` was read when this attempt was planned.
 */
function wasReady({ clusterFacts, nodeName, progress }: HostOperation): boolean {
    return (
        progress.baseline?.[HEALTH_CHECK.ready]?.status === "ok" ||
        findNodeByName(clusterFacts.nodes, nodeName)?.ready === true
    );
}

/**
 * Restores the old settings if the new ones may have caused the failure. Returns `cause`, with advice on which settings
 * the node has now.
 */
async function rollBack(
    operation: HostOperation,
    plan: ReconfigurePlan,
    cause: unknown,
    phase: RestartPhase,
): Promise<unknown> {
    const { writeWatch: watch } = operation.progress;
    if (!mayBeCausedBySettings(cause)) return cause;
    if (!isInOutage(watch) && (phase === "checking" || phase === "confirming")) return cause;
    if (watch !== undefined) operation.progress.writeWatch = { ...watch, isRollbackTried: true };
    const explain = (error: MkeError): MkeError =>
        watch && isInOutage(watch) ? error.withAddedAdvice(adviseOnChanges(watch.point)) : error;
    if ([plan.rollbackFiles, watch?.point.settings ?? [], watch?.point.files ?? []].flat().length === 0)
        return explain(cause);
    try {
        const outcome = await restoreSettings(operation, plan, phase);
        const advice = outcome + (await adviseOnNewKeys(operation, watch?.point.keyChange));
        return explain(cause.withAddedAdvice(plan.keepsRemovals ? `${advice} ${REMOVALS_STAY}` : advice));
    } catch (error) {
        operation.log.warn(
            formatMessage({ what: "the old settings could not be restored", evidence: messageOf(error) }),
        );
        return explain(cause.withAddedAdvice(`Its old settings could not be restored: ${reasonOf(error)}.`));
    }
}

/** For a failure outside `restartOrRollBack`, which may be only a symptom of rejected writes. Returns the error to throw. */
export async function rollBackIfWritesFail(
    operation: HostOperation,
    plan: ReconfigurePlan | undefined,
    cause: unknown,
): Promise<unknown> {
    const { writeWatch: watch } = operation.progress;
    if (watch === undefined || watch.isRestored || watch.isRollbackTried || isFailure(cause, NO_CONNECTION))
        return cause;
    const verdict = await judgeWrites(operation, watch);
    if (verdict.result !== "outage") return cause;
    return rollBack(operation, plan ?? RESTART_ONLY_PLAN, outageError(operation, verdict), "recovering");
}

export function mayBeCausedBySettings(error: unknown): error is Failure<"timeout" | "command-failed"> {
    return isFailure(error, "timeout", "command-failed");
}

/** For the rollback of another controller, whose own `diff` may have announced no restart. */
export function announceRollback({ log, nodeName }: HostOperation): void {
    log.warn(`${nodeName} is rolled back to its old settings: k0s restarts`);
}

export const ENCRYPTION_STAYS = `The new ${ENCRYPTION} stays, because objects may already be encrypted: keep it in the program.`;

/** Restarts k0s with the old settings if that is safe. Returns a description of the outcome, for the error message. */
export async function restoreSettings(
    changed: HostOperation,
    plan: ReconfigurePlan,
    phase: RestartPhase,
): Promise<string> {
    const operation = withRollbackLock(changed);
    const { log } = operation;
    const { point, hasServed = false } = operation.progress.writeWatch ?? {};
    if (point !== undefined) await protectLaterEdits(operation, point);
    if (point !== undefined && point.settings === undefined) {
        await restorePreviousFiles(operation, undefined);
        await requireWrites(operation);
        return "Its old files were restored, and writes work again.";
    }
    if (!(await isRollbackQuorumSafe(operation, listEtcdPeers(operation), operation.cluster))) {
        log.line("k0s is responding and other etcd members are unhealthy, so it is not restarted again", "quiet");
        return "It keeps its new settings: k0s is responding, and another restart is unsafe while other etcd members are unhealthy.";
    }
    // `verifyAfterRestart` has shortened the lock's Lease, which must outlast the second restart too.
    if (phase !== "starting" && operation.kind === "controller") await extendLockLease(operation);
    const keepsKeyPath =
        plan.encryptedRollbackFiles !== undefined &&
        (await mustKeepKeyPath(operation, phase !== "starting" || hasServed));
    const encryptedFiles = keepsKeyPath ? plan.encryptedRollbackFiles : undefined;
    // The restore point always keeps a new encryption, because a later run cannot tell whether it was used.
    const settings = plan.encryptedRollbackFiles === undefined ? point?.settings : encryptedFiles;
    await restoreAndRestart(operation, settings ?? plan.rollbackFiles, listEtcdPeers(operation), operation.cluster);
    try {
        await waitForK0sAfterRestart(operation);
        if (phase === "recovering") await waitForRecovery(operation);
    } catch (error) {
        if (isInOutage(operation.progress.writeWatch)) {
            await bestEffort(recordRollback(operation));
            return "Its old settings were restored, but that alone has not ended the outage.";
        }
        return `Its old settings were restored, but k0s does not come up with them either: ${reasonOf(error)}.`;
    }
    // If this write fails, the only cost is an unnecessary restart.
    if (operation.progress.marker.operation !== undefined) await bestEffort(recordRollback(operation));
    // Clear the annotation that makes other nodes wait for this restart. Suppose that c1 accepted the new settings and
    // c2 was rolled back. When the user reverts the program, Pulumi updates c1 first, and c2's annotation would block
    // c1.
    if (operation.kind === "controller") await bestEffort(settleEffects(operation, "rolled-back"));
    const exception = encryptedFiles && ` ${ENCRYPTION_STAYS}`;
    return `Its old settings were restored, and k0s runs with them.${exception ?? ""}`;
}

/** An API server that has served keeps its new key file, unless it cannot read Secrets with it. */
async function mustKeepKeyPath(operation: HostOperation, hasServed: boolean): Promise<boolean> {
    const { verdict, point } = operation.progress.writeWatch ?? {};
    const isUnreadable = verdict?.result === "outage" && verdict.isUnreadable === true;
    if (point?.keyChange === undefined || (hasServed && !isUnreadable)) return hasServed;
    const { result } = await findNewKeyUse(operation, point.keyChange);
    return result === "unknown" ? hasServed : result === "used";
}
