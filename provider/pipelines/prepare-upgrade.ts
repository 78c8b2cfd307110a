/**
 * Prepares hosts for a k0s upgrade before k0s restarts, so that an unfit host does not leave a cluster half upgraded.
 *
 * For example, the resources of c2 and w1 depend on the resource of c1, so Pulumi updates them only after c1 has been
 * upgraded. That is too late to discover that w1 cannot run the new version. The update of c1 therefore also prepares
 * c2 and w1, its "dependents". It checks their hosts, uploads their airgap image bundles, and "stages" the new k0s
 * binary, which means placing it next to the running binary.
 *
 * A `pipeline` callback returns the steps to run in order. Entries that are `false` or `undefined` are skipped.
 */
import { classify } from "../basics/concerns";
import type { HostView } from "../adapters/host";
import { settleAll } from "../basics/settle-all";
import { reasonOf, recover, RefusedError } from "../basics/errors";
import type { Log } from "../basics/log";
import { Queue } from "../basics/queue";
import { ownershipMarkerOf } from "../decide/identity/identity";
import type { UpgradePreparation } from "../decide/join/early-copy";
import type { VersionChange } from "../decide/upgrade/plan-upgrade";
import type { NodeUpdate } from "../decide/tasks/update";
import type { NodeSettings } from "../model/host";
import { checkVersionsToInstall, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkFiles } from "../stages/files/managed-files";
import { type BinarySource, hasExplicitSource, helperBinary, PARALLEL_COPIES } from "../stages/files/stage-binary";
import { hasHook } from "../stages/hooks";
import type { HostOperation, InstallContext, HostContext } from "../stages/operation";
import { action } from "../stages/stage";
import { stageUpgradeBinary } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { buildBundleUploadContext, copyBundlesEarly, waitForImageImport } from "../stages/upgrade/image-bundles";
import { checkSysinfo } from "../stages/upgrade/sysinfo";
import { findRequiredImageVersion, warnAboutCluster, warnOfMissingImages } from "../stages/upgrade/warnings";
import { UPGRADE_CHECKS } from "./update-checks";
import { around, concurrently, runOn, pipeline, StepResult, step, type Steps } from "./pipeline";

/** A node whose resource depends on the first upgraded controller, so that Pulumi updates it later. */
export interface DependentUpgrade extends UpgradePreparation {
    /** The dependent's inputs, the connection to its host, and what was read from that host. */
    readonly machine: HostContext;
    /** Its settings in the state, if that is readable. An adopted node's marker has none. */
    readonly storedSettings?: NodeSettings | undefined;
}

/** The other hosts that the first upgraded controller checks before it restarts. */
export interface OtherHosts {
    readonly dependents: readonly DependentUpgrade[];
    /** The controllers that are not dependents. Their inputs are unknown, so they are checked but receive no binary. */
    readonly controllers: readonly HostView[];
}

export const NO_OTHER_HOSTS: OtherHosts = { dependents: [], controllers: [] };

/**
 * Prepares the node of `operation` and its dependents. This takes no lock and does not affect the running k0s. All
 * compatibility checks run before any host receives a binary.
 */
export const prepareUpgrade = pipeline(
    (operation: HostOperation, { upgrade, changes }: NodeUpdate, { dependents, controllers }: OtherHosts) => {
        // `restart` is false if an interrupted run has already started the new version on this node.
        if (upgrade?.restart !== true) return [];
        const { cluster } = operation;
        const machines = [operation, ...dependents.map(({ machine }) => machine)];
        // The k0s binary that hosts copy, if its version and architecture fit. At first this is the binary of the
        // helper (the controller through which the cluster is accessed). `UPGRADE_CHECKS.binary` then stages this
        // node's new binary, and stores that binary here for the later steps.
        const binaryToCopy = new StepResult(helperBinary(operation));
        // A dependent with an explicit source (`k0s.localPath`, `k0s.downloadUrl` or `k0s.ociArtifact`) is staged
        // concurrently with this node. The other dependents copy this node's new binary, so they are staged afterwards.
        const nodesWithSource = dependents.filter(({ machine }) => hasExplicitSource(machine.inputs));
        const nodesWithoutSource = dependents.filter(({ machine }) => !hasExplicitSource(machine.inputs));
        const etcdHosts = [
            ...controllers,
            ...machines.filter(({ kind }) => kind === "controller").map(({ target }) => target),
        ];
        const context = {
            upgrade,
            changes,
            controllers,
            source: binaryToCopy,
            // For the etcd version check. Only the first upgraded controller warns about members that it cannot check.
            etcd: { hosts: etcdHosts, isFirst: upgrade.isFirstController },
        };
        // `hooks.beforeUpgrade` runs before the backup, and must not run for an upgrade that a failed import refuses.
        const precedesBackup =
            upgrade.isFirstController && !operation.inputs.backup.skip && !hasHook(operation, "beforeUpgrade");
        return [
            refuseDuringVersionChange,
            UPGRADE_CHECKS.compatibility.steps(operation, context),
            // `[]` is the list of additional controllers to check. The previous step has already checked them.
            runOnDependents(dependents, (change) => step(checkCompatibility, { ...change, cluster }, [])),
            changes.files && checkFiles,
            step(distributeImageBundles, [{ machine: operation, change: upgrade }, ...dependents], {
                to: upgrade.to,
                precedesBackup,
                stageBinaries: [
                    concurrently<HostOperation>(
                        UPGRADE_CHECKS.binary.steps(operation, context),
                        runOnDependents(nodesWithSource, stageAndValidate(operation, binaryToCopy)),
                    ),
                    runOnDependents(nodesWithoutSource, stageAndValidate(operation, binaryToCopy)),
                ],
            }),
            upgrade.isFirstController && step(warnAboutCluster, upgrade),
        ];
    },
);

/**
 * Prepares the dependents when the upgrade starts with a new controller that joins at the new version. That controller
 * has no binary to share yet, so a binary is staged only on the dependents with an explicit source.
 */
export const prepareDependents = pipeline(
    (operation: HostOperation, change: VersionChange, dependents: readonly DependentUpgrade[]) => {
        const { cluster } = operation;
        const nodesWithSource = dependents.filter(({ machine }) => hasExplicitSource(machine.inputs));
        return [
            checkVersionsToInstall,
            runOnDependents(dependents, (dependentChange) =>
                step(checkCompatibility, { ...dependentChange, cluster }, []),
            ),
            step(distributeImageBundles, dependents, {
                to: change.to,
                precedesBackup: false,
                stageBinaries: runOnDependents(nodesWithSource, stageAndValidate(operation, helperBinary(operation))),
            }),
            step(warnAboutCluster, change),
        ];
    },
);

function stageAndValidate(
    controller: HostOperation,
    source: BinarySource | StepResult<BinarySource>,
): (change: VersionChange, dependent: DependentUpgrade) => Steps<HostContext> {
    // The dependent's plan is only validated, and needs nothing of the controller but its view of the cluster.
    const { valueChanges: _, ...inCluster } = controller;
    return (change, { machine, storedSettings }) => {
        const previous = ownershipMarkerOf(machine.hostFacts)?.applied ?? storedSettings;
        return [
            step(stageUpgradeBinary, change, source),
            step(validateSettings, change, previous && { operation: { ...inCluster, ...machine }, previous }),
            step(checkSysinfo, change, previous?.installFlags ?? []),
        ];
    };
}

interface Distribution {
    readonly to: string;
    readonly precedesBackup: boolean;
    /** Runs while the bundles are copied. */
    readonly stageBinaries: Steps<HostOperation>;
}

/**
 * Copies image bundles to all nodes now, because the first upgraded controller rolls k0s's DaemonSets to the new images
 * on every node. If a backup follows, k0s imports the bundles meanwhile, and the wait for that comes after the backup.
 */
const distributeImageBundles = pipeline(
    ({ cluster, backups }: HostOperation, nodes: readonly DependentUpgrade[], distribution: Distribution) => {
        const { to, precedesBackup, stageBinaries } = distribution;
        const machines = nodes.map(({ machine }) => machine);
        const queue = new Queue(PARALLEL_COPIES);
        const queuedCopy = action(
            (receiver: InstallContext) => queue.run(() => copyBundlesEarly(receiver)),
            copyBundlesEarly.titles,
        );
        const receivers = nodes.flatMap(({ machine, change }) => {
            const receiver = buildBundleUploadContext(machine);
            if (receiver === undefined) return [];
            const paths = new StepResult<string[]>([]);
            const onHost = (steps: Steps<InstallContext>): Steps<unknown> =>
                runOn(receiver, around<InstallContext>(rethrowAsRefusal, steps));
            return {
                change,
                copy: onHost(paths.captureFrom(queuedCopy)),
                wait: onHost(step(waitForImageImport, paths)),
            };
        });
        const waitForImports = concurrently<unknown>(...receivers.map(({ wait }) => wait));
        const checkOrPostpone = async (_: unknown): Promise<void> => {
            const version = await findRequiredImageVersion(cluster, to);
            const check = (): Promise<void> => waitForImports({}).then(() => warnOfMissingImages(machines, version));
            if (precedesBackup && receivers.length > 0) (backups.pendingImports ??= []).push(check);
            else await check();
        };
        return [
            concurrently<HostOperation>(stageBinaries, ...receivers.map(({ change, copy }) => change && copy)),
            // A node that keeps its version loses the bundle that is replaced, so the binaries must pass their checks first.
            concurrently<unknown>(...receivers.map(({ change, copy }) => change === undefined && copy)),
            action(checkOrPostpone, waitForImports.titles),
        ];
    },
);

/** Rethrows a failure as a `RefusedError`, which callers neither retry nor mistake for an unreachable cluster. */
async function rethrowAsRefusal({ target }: HostContext, run: () => Promise<void>): Promise<void> {
    await recover(run(), "any", (error) => {
        throw new RefusedError({
            ...error.details,
            host: target.address,
            advice: [error.details.advice, "k0s was not restarted: every node needs its image bundles first."],
            ...classify("upgrade-refused"),
            cause: error,
        });
    });
}

/**
 * Runs the steps on the dependents in parallel. Skips a dependent that keeps its k0s version (`change` is undefined).
 *
 * An error about "upgrade-refused" means that the dependent is unfit for the new version, and stops the
 * upgrade. Any other `MkeError`, such as a lost connection, only logs a warning, because the dependent's own update
 * repeats the steps.
 */
function runOnDependents(
    dependents: readonly DependentUpgrade[],
    steps: (change: VersionChange, dependent: DependentUpgrade) => Steps<HostContext>,
): Steps<unknown> {
    const queue = new Queue(PARALLEL_COPIES);
    const run = (dependent: DependentUpgrade): Promise<void> => {
        const { machine, change } = dependent;
        return recover(pipeline<HostContext>(() => change && steps(change, dependent))(machine), "any", (error) => {
            if (error.concern !== "upgrade-refused") return warnNotPrepared(machine.log, reasonOf(error));
            // Log each refusal, because only the first one reaches the user as an error.
            machine.log.line(`cannot be upgraded: ${error.details.what}`, "quiet");
            throw error;
        });
    };
    return () => settleAll(...dependents.map((dependent) => queue.run(() => run(dependent))));
}

export function warnNotPrepared(log: Log, reason: string): void {
    log.warn(`not checked before the controllers' upgrade, only before its own: ${reason}`);
}
