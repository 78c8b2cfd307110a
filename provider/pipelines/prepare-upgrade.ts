import type { HostView } from "../adapters/host";
import { settleAll } from "../basics/settle-all";
import { MkeError, reasonOf, RefusedError } from "../basics/errors";
import type { Log } from "../basics/log";
import { Queue } from "../basics/queue";
import type { Preparation } from "../decide/plans/dependents";
import type { VersionChange } from "../decide/plans/plan-upgrade";
import type { NodeUpdate } from "../decide/tasks/update";
import { checkVersionsToInstall, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkFiles, putFiles } from "../stages/files/program-files";
import { hasOwnSource, helperBinary, PARALLEL_COPIES } from "../stages/files/stage-binary";
import type { HostOperation, Installation, Machine } from "../stages/operation";
import { action } from "../stages/stage";
import { stageUpgrade } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { bundleReceiver, waitForImport } from "../stages/upgrade/image-bundles";
import { warnAboutCluster, warnOfMissingImages } from "../stages/upgrade/warnings";
import { UPGRADE_CHECKS } from "./before-update";
import { around, concurrently, on, pipeline, Result, step, type Steps } from "./pipeline";

/** A node whose own update starts only after this controller's. */
export interface DependentUpgrade extends Preparation {
    readonly machine: Machine;
}

/** The other hosts that the first upgraded controller checks before it restarts. */
export interface OtherHosts {
    readonly dependents: readonly DependentUpgrade[];
    /** The remaining controllers. Their inputs are not known, so the new binary is not copied to them. */
    readonly controllers: readonly HostView[];
}

export const NO_OTHER_HOSTS: OtherHosts = { dependents: [], controllers: [] };

/**
 * Checks the hosts and copies the new binary and images to them. Runs without a lock and does not affect the running
 * k0s. No host receives a binary unless all are compatible.
 */
export const prepareUpgrade = pipeline(
    (operation: HostOperation, { upgrade, changes }: NodeUpdate, { dependents, controllers }: OtherHosts) => {
        if (upgrade?.restart !== true) return [];
        const { cluster } = operation;
        const machines = [operation, ...dependents.map(({ machine }) => machine)];
        const source = new Result(helperBinary(operation));
        const stageAndValidate = (change: VersionChange): Steps<Machine> => [
            step(stageUpgrade, change, source),
            step(validateSettings, change),
        ];
        const withSource = dependents.filter(({ machine }) => hasOwnSource(machine.inputs));
        const withoutSource = dependents.filter(({ machine }) => !hasOwnSource(machine.inputs));
        const hosts = [
            ...controllers,
            ...machines.filter(({ kind }) => kind === "controller").map(({ target }) => target),
        ];
        const context = { upgrade, controllers, source, etcd: { hosts, isFirst: upgrade.isFirst } };
        return [
            refuseDuringVersionChange,
            UPGRADE_CHECKS.compatibility.steps(operation, context),
            onEach(dependents, (change) => step(checkCompatibility, { ...change, cluster }, [])),
            changes.files && checkFiles,
            concurrently<HostOperation>(
                UPGRADE_CHECKS.binary.steps(operation, context),
                onEach(withSource, stageAndValidate),
            ),
            onEach(withoutSource, stageAndValidate),
            step(supplyImages, machines),
            upgrade.isFirst && step(warnAboutCluster, upgrade),
            () => warnOfMissingImages(cluster, machines, upgrade.to),
        ];
    },
);

/**
 * Like `prepareUpgrade`, for a controller that joins at the new version. It has no binary to share yet, so only the
 * hosts whose inputs specify a source receive one.
 */
export const prepareDependents = pipeline(
    (operation: HostOperation, change: VersionChange, dependents: readonly DependentUpgrade[]) => {
        const { cluster } = operation;
        const machines = dependents.map(({ machine }) => machine);
        const withSource = dependents.filter(({ machine }) => hasOwnSource(machine.inputs));
        return [
            checkVersionsToInstall,
            onEach(dependents, (own) => step(checkCompatibility, { ...own, cluster }, [])),
            onEach(withSource, (own) => [
                step(stageUpgrade, own, helperBinary(operation)),
                step(validateSettings, own),
            ]),
            step(supplyImages, machines),
            step(warnAboutCluster, change),
            () => warnOfMissingImages(cluster, machines, change.to),
        ];
    },
);

/**
 * Copies image bundles to all nodes now, because the first upgraded controller rolls k0s's DaemonSets to the new images
 * on every node.
 */
const supplyImages = pipeline((_: Machine, machines: readonly Machine[]) => {
    const queue = new Queue(PARALLEL_COPIES);
    const copyInTurn = action((receiver: Installation) => queue.run(() => putFiles(receiver)), putFiles.titles);
    const supply = (machine: Machine): Steps<unknown> =>
        on(bundleReceiver(machine), around<Installation>(stopRolloutOnFailure, [copyInTurn, waitForImport]));
    return concurrently<unknown>(...machines.map(supply));
});

/** Rethrows a failure as a `RefusedError`, which callers neither retry nor mistake for an unreachable cluster. */
async function stopRolloutOnFailure({ target }: Machine, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        throw new RefusedError({
            ...error.details,
            host: target.address,
            advice: [error.details.advice, "k0s was not restarted: every node needs its image bundles first."],
            topic: "upgrade-refused",
            cause: error,
        });
    }
}

/**
 * Runs the steps on the nodes in parallel. A node that is unfit for the upgrade stops the rollout. Any other failure
 * only warns, because the node's own update tries again.
 */
function onEach(
    dependents: readonly DependentUpgrade[],
    steps: (change: VersionChange) => Steps<Machine>,
): Steps<unknown> {
    const queue = new Queue(PARALLEL_COPIES);
    const run = ({ machine, change }: DependentUpgrade): Promise<void> =>
        pipeline<Machine>(() => change && steps(change))(machine).catch((error: unknown) => {
            if (!(error instanceof MkeError)) throw error;
            if (error.topic !== "upgrade-refused") return warnNotPrepared(machine.log, reasonOf(error));
            // Log each refusal, because only the first one reaches the user as an error.
            machine.log.line(`cannot be upgraded: ${error.details.what}`, "quiet");
            throw error;
        });
    return () => settleAll(...dependents.map((dependent) => queue.run(() => run(dependent))));
}

export function warnNotPrepared(log: Log, why: string): void {
    log.warn(`not checked before the controllers' upgrade, only before its own: ${why}`);
}
