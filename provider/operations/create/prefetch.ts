import { isDeepStrictEqual } from "node:util";
import { settleAll } from "../../basics/settle-all";
import { reasonOf } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import { formatList } from "../../basics/text";
import { withHostPaths } from "../../decide/host/layout";
import { isUnclaimed } from "../../decide/identity/unclaimed-host";
import { allowsEarlyCopy, shouldCopyBinaryEarly } from "../../decide/join/early-copy";
import type { AddPlanWithHost } from "../../decide/tasks/add";
import { haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import { imageBundlesOf } from "../../model/machine/image-bundles";
import type { NodeInputs } from "../../model/inputs";
import { resourceKeyOf } from "../../run/program";
import { withJoinVersion } from "../../model/versions/upgrade";
import type { PrefetchedFiles } from "../../run/run";
import { prefetchBinary, type PrefetchOperation } from "../../stages/files/prefetch-binary";
import { prefetchBundles, type PrefetchedPaths } from "../../stages/files/prefetch-bundles";
import { type BinarySource, helperBinary, PARALLEL_COPIES } from "../../stages/files/stage-binary";
import type { HostContext } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { validDependentInputs } from "../reconcile/dependents";
import { tryConnectAndProbe } from "../reconcile/other-hosts";
import type { ManagedNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import type { ReconcileRound } from "../reconcile/task";
import { keepsMachineId } from "../../model/membership/machine-id";

type ClusterAccess = Pick<PrefetchOperation, "cluster" | "clusterFacts">;

/**
 * Copies the k0s binary and airgap image bundles to hosts before their joins, in parallel and without the cluster lock.
 * Otherwise the slow copies would run in sequence, because controllers join one at a time, and workers after them.
 *
 * Each create or update of a node has its own `Prefetch`. A controller's instance also copies to its "dependents": the
 * nodes whose operations Pulumi starts only after that controller has finished. For example, while c1 joins, it copies
 * k0s to worker w1. The copy is recorded in `run`, which all operations share, so w1's join finds the file later.
 */
export class Prefetch {
    private dependentCopies: Promise<void> | undefined;
    /**
     * Set when this node's operation ends. Queued copies are then skipped, so that a large worker pool does not delay
     * the controllers. Those nodes copy the binary during their own joins.
     */
    private isFinished = false;

    private constructor(private readonly node: ManagedNode) {}

    /**
     * Runs a create or an update, then waits for the copies in progress and removes the files that will not be used.
     */
    static async runWithCleanup<T>(node: ManagedNode, action: (prefetch: Prefetch) => Promise<T>): Promise<T> {
        const { inputs, run } = node;
        const prefetch = new Prefetch(node);
        const keysToDiscard = [resourceKeyOf(inputs)];
        try {
            const result = await action(prefetch);
            // The join has moved the bundles into place, so cancel their cleanup. An unused binary is still removed.
            delete prefetch.filesOf(inputs).removeBundles;
            return result;
        } catch (error) {
            // Pulumi will not start the dependents after this failure, so remove their files too.
            keysToDiscard.push(
                ...run.dependents
                    .listWaitingFor(inputs.owner)
                    .map(({ kind, owner }) => resourceKeyOf({ role: kind, owner })),
            );
            throw error;
        } finally {
            prefetch.isFinished = true;
            await prefetch.dependentCopies;
            await Promise.all(keysToDiscard.map((key) => prefetch.discardFiles(key)));
        }
    }

    /**
     * The path of the binary that was copied for this node. Undefined if the machine or the `k0s` inputs have changed
     * since the copy.
     */
    binaryPathFor({ inputs, hostFacts }: Pick<HostContext, "inputs" | "hostFacts">): string | undefined {
        const file = this.filesOf(inputs).binary;
        const isStillValid =
            file !== undefined &&
            keepsMachineId(file.machineId, hostFacts.machineId) &&
            isDeepStrictEqual(file.k0s, inputs.k0s);
        return isStillValid ? file.path : undefined;
    }

    /**
     * Starts the copies before a joining controller takes the lock. The binary's default source is the "helper": the
     * existing controller through which the node joins.
     *
     * If no other node is joining, an early copy saves no time. The copy is then left to the join, which writes nothing
     * to the host until the preflight checks have passed.
     */
    async beforeJoin({ session, facts, plan }: ReconcileRound<AddPlanWithHost>): Promise<void> {
        const { log, cluster, run } = session;
        const { host: hostFacts } = plan;
        const inputs = withHostPaths(session.inputs, hostFacts);
        const source = helperBinary(session);
        // `plan.undo` is set if the leftovers of an interrupted join must be rolled back first.
        const isControllerJoin = inputs.role !== "worker" && plan.steps.kind === "join" && plan.undo === undefined;
        if (!isControllerJoin) return;
        const access = { cluster, clusterFacts: facts.cluster };
        const target = session.target.bindToMachine({ machineId: hostFacts.machineId });
        const receiver = { ...access, inputs, log, target, hostFacts };
        const wantsBinary = !this.filesOf(inputs).binary && shouldCopyBinaryEarly(hostFacts, inputs, source.version);
        const dependentCount = wantsBinary ? this.copyToDependents(source, access) : 0;
        const isOtherControllerJoining = run.inFlight.listJoiningControllers(inputs).length > 0;
        const isOtherNodeJoining = dependentCount > 0 || isOtherControllerJoining;
        const uploads = run.clusterOf(facts.cluster.helperController.clusterId).controllerUploads;
        if (wantsBinary && isOtherNodeJoining) await this.copyBinary({ ...receiver, uploads }, source);
        if (isOtherControllerJoining && allowsEarlyCopy(hostFacts, inputs, inputs.k0s.version ?? source.version))
            await this.copyBundles(receiver);
    }

    /** Starts copying to the dependents that are not in the cluster, and returns their number. */
    copyToDependents(source: BinarySource, access: ClusterAccess = {}): number {
        if (this.dependentCopies !== undefined) return 0;
        const { inputs: nodeInputs, run } = this.node;
        const { members = [], nodes = [] } = access.clusterFacts ?? {};
        const clusterAddresses = [...peerAddressesOf(members), ...nodes.flatMap(({ addresses }) => addresses)];
        // Several controllers can have the same dependents. `claim` returns them only to the first controller to ask.
        const dependents = validDependentInputs(run.dependents.claim(nodeInputs.owner, "join"), nodeInputs);
        const newDependents = dependents.filter(({ host }) => !haveCommonAddress([host], clusterAddresses));
        const queue = new Queue(PARALLEL_COPIES);
        this.dependentCopies = settleAll(
            ...newDependents.map((inputs) => queue.run(() => this.copyToDependent(inputs, source, access))),
        );
        return newDependents.length;
    }

    /**
     * Copies k0s and the image bundles to one dependent. Never throws, because Pulumi must still store the controller's
     * result. The dependent's own join reports any problem.
     */
    private async copyToDependent(inputs: NodeInputs, source: BinarySource, access: ClusterAccess): Promise<void> {
        if (this.isFinished) return;
        try {
            const machine = await tryConnectAndProbe(this.node.run, withJoinVersion(inputs, source.version));
            // Write only to an unused ("unclaimed") host, which has no k0s service, no k0s data and no owner.
            if ("skipped" in machine || !isUnclaimed(machine.hostFacts)) return;
            const { hostFacts, inputs: nodeInputs } = machine;
            if (shouldCopyBinaryEarly(hostFacts, nodeInputs, source.version))
                await this.copyBinary({ ...access, ...machine }, source);
            if (allowsEarlyCopy(hostFacts, nodeInputs, nodeInputs.k0s.version ?? source.version))
                await this.copyBundles(machine);
        } catch (error) {
            logOf(inputs).line(`k0s was not copied in advance: ${reasonOf(error)}`);
        }
    }

    private async copyBinary(receiver: PrefetchOperation, source: BinarySource): Promise<void> {
        const path = await prefetchBinary(receiver, source);
        if (path === undefined) return;
        const { inputs, log, target } = receiver;
        const { machineId } = receiver.hostFacts;
        // `bindToMachine` makes commands fail if another machine takes over the address. It can also verify
        // the host's marker, but the join rewrites the marker, so only the machine ID is passed.
        const remove = (): Promise<void> =>
            target
                .bindToMachine({ machineId })
                .removeFiles([path], commandDeadline())
                .catch((error: unknown) => log.line(`could not remove ${path}: ${reasonOf(error)}`));
        this.filesOf(inputs).binary = { path, machineId, k0s: inputs.k0s, remove };
    }

    private async copyBundles(receiver: PrefetchOperation): Promise<void> {
        const { inputs, log, target } = receiver;
        if (this.isFinished || this.filesOf(inputs).removeBundles) return;
        if (Object.keys(imageBundlesOf(inputs)).length === 0) return;
        const createdPaths: PrefetchedPaths = { files: [], directories: [] };
        // Verify only the machine ID before deleting, for the same reason as in `copyBinary`.
        const { assets } = target.bindToMachine({ machineId: receiver.hostFacts.machineId });
        this.filesOf(inputs).removeBundles = () =>
            assets
                .remove(createdPaths.files, createdPaths.directories, commandDeadline())
                .catch((error: unknown) =>
                    log.line(`could not remove ${formatList(createdPaths.files)}: ${reasonOf(error)}`),
                );
        await prefetchBundles(receiver, createdPaths);
    }

    private filesOf(inputs: NodeInputs): PrefetchedFiles {
        return this.node.run.prefetched.getOrInsert(resourceKeyOf(inputs), {});
    }

    private async discardFiles(key: string): Promise<void> {
        const { prefetched } = this.node.run;
        const { binary, removeBundles } = prefetched.get(key) ?? {};
        prefetched.delete(key);
        await removeBundles?.();
        await binary?.remove();
    }
}
