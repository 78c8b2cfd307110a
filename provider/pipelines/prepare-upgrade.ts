import type { HostView } from "../adapters/host";
import { settleAll } from "../basics/settle-all";
import { MkeError, reasonOf, RefusedError } from "../basics/errors";
import type { Log } from "../basics/log";
import { Queue } from "../basics/queue";
import type { UpgradePreparation } from "../decide/plans/early-copy";
import type { VersionChange } from "../decide/plans/plan-upgrade";
import type { NodeUpdate } from "../decide/tasks/update";
import { checkVersionsToInstall, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkFiles, writeManagedFiles } from "../stages/files/managed-files";
import { hasExplicitSource, helperBinary, PARALLEL_COPIES } from "../stages/files/stage-binary";
import type { HostOperation, InstallContext, HostContext } from "../stages/operation";
import { action } from "../stages/stage";
import { stageUpgradeBinary } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { buildBundleUploadContext, waitForImageImport } from "../stages/upgrade/image-bundles";
import { warnAboutCluster, warnOfMissingImages } from "../stages/upgrade/warnings";
import { UPGRADE_CHECKS } from "./update-checks";
import { around, concurrently, runOn, pipeline, StepResult, step, type Steps } from "./pipeline";

/** A node whose resource depends on the first upgraded controller, so that Pulumi updates it later. */
export interface DependentUpgrade extends UpgradePreparation {
    readonly machine: HostContext;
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
        const source = new StepResult(helperBinary(operation));
        const stageAndValidate = (change: VersionChange): Steps<HostContext> => [
            step(stageUpgradeBinary, change, source),
            step(validateSettings, change),
        ];
        // A source is an input that specifies where to get the k0s binary. Nodes without one copy the binary from this
        // controller, so they are staged after it.
        const nodesWithSource = dependents.filter(({ machine }) => hasExplicitSource(machine.inputs));
        const nodesWithoutSource = dependents.filter(({ machine }) => !hasExplicitSource(machine.inputs));
        const etcdHosts = [
            ...controllers,
            ...machines.filter(({ kind }) => kind === "controller").map(({ target }) => target),
        ];
        const context = {
            upgrade,
            controllers,
            source,
            etcd: { hosts: etcdHosts, isFirst: upgrade.isFirstController },
        };
        return [
            refuseDuringVersionChange,
            UPGRADE_CHECKS.compatibility.steps(operation, context),
            runOnDependents(dependents, (change) => step(checkCompatibility, { ...change, cluster }, [])),
            changes.files && checkFiles,
            concurrently<HostOperation>(
                UPGRADE_CHECKS.binary.steps(operation, context),
                runOnDependents(nodesWithSource, stageAndValidate),
            ),
            runOnDependents(nodesWithoutSource, stageAndValidate),
            step(distributeImageBundles, machines),
            upgrade.isFirstController && step(warnAboutCluster, upgrade),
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
        const nodesWithSource = dependents.filter(({ machine }) => hasExplicitSource(machine.inputs));
        return [
            checkVersionsToInstall,
            runOnDependents(dependents, (dependentChange) =>
                step(checkCompatibility, { ...dependentChange, cluster }, []),
            ),
            runOnDependents(nodesWithSource, (dependentChange) => [
                step(stageUpgradeBinary, dependentChange, helperBinary(operation)),
                step(validateSettings, dependentChange),
            ]),
            step(distributeImageBundles, machines),
            step(warnAboutCluster, change),
            () => warnOfMissingImages(cluster, machines, change.to),
        ];
    },
);

/**
 * Copies image bundles to all nodes now, because the first upgraded controller rolls k0s's DaemonSets to the new images
 * on every node.
 */
const distributeImageBundles = pipeline((_: HostContext, machines: readonly HostContext[]) => {
    const queue = new Queue(PARALLEL_COPIES);
    const queuedCopy = action(
        (receiver: InstallContext) => queue.run(() => writeManagedFiles(receiver)),
        writeManagedFiles.titles,
    );
    const copyAndImport = (machine: HostContext): Steps<unknown> =>
        runOn(
            buildBundleUploadContext(machine),
            around<InstallContext>(rethrowAsRefusal, [queuedCopy, waitForImageImport]),
        );
    return concurrently<unknown>(...machines.map(copyAndImport));
});

/** Rethrows a failure as a `RefusedError`, which callers neither retry nor mistake for an unreachable cluster. */
async function rethrowAsRefusal({ target }: HostContext, run: () => Promise<void>): Promise<void> {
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
function runOnDependents(
    dependents: readonly DependentUpgrade[],
    steps: (change: VersionChange) => Steps<HostContext>,
): Steps<unknown> {
    const queue = new Queue(PARALLEL_COPIES);
    const run = ({ machine, change }: DependentUpgrade): Promise<void> =>
        pipeline<HostContext>(() => change && steps(change))(machine).catch((error: unknown) => {
            if (!(error instanceof MkeError)) throw error;
            if (error.topic !== "upgrade-refused") return warnNotPrepared(machine.log, reasonOf(error));
            // Log each refusal, because only the first one reaches the user as an error.
            machine.log.line(`cannot be upgraded: ${error.details.what}`, "quiet");
            throw error;
        });
    return () => settleAll(...dependents.map((dependent) => queue.run(() => run(dependent))));
}

export function warnNotPrepared(log: Log, reason: string): void {
    log.warn(`not checked before the controllers' upgrade, only before its own: ${reason}`);
}
