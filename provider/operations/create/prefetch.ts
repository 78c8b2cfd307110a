import { isDeepStrictEqual } from "node:util";
import { settleAll } from "../../basics/settle-all";
import { reasonOf } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import { inputsOnHost } from "../../decide/host/layout";
import { isUnclaimed, mayReceiveEarly, wantsBinaryEarly } from "../../decide/plans/dependents";
import type { AddOnHost } from "../../decide/tasks/add";
import { shareAddress } from "../../model/addresses";
import { bundlesOf } from "../../model/image-bundles";
import type { NodeInputs } from "../../model/inputs";
import { keyOf } from "../../run/program";
import { withJoinVersion } from "../../model/upgrade";
import { prefetchBinary, type Prefetching } from "../../stages/files/prefetch-binary";
import { prefetchBundles, type PrefetchedPaths } from "../../stages/files/prefetch-bundles";
import { type BinarySource, helperBinary, PARALLEL_COPIES } from "../../stages/files/stage-binary";
import type { Machine } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { checkedDependents, openDependent } from "../reconcile/dependents";
import type { Node } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import type { Round } from "../reconcile/task";

type ClusterAccess = Pick<Prefetching, "cluster" | "clusterFacts">;

/**
 * Copies the k0s binary and image bundles to hosts ahead of their joins, in parallel and without the cluster lock. This
 * saves time because controllers join one at a time, and workers after them. A controller also copies to its
 * "dependents": the nodes whose operations Pulumi starts only after that controller has finished.
 */
export class Prefetch {
    private toDependents: Promise<void> | undefined;
    /**
     * Set when this node's operation ends. Queued copies are then skipped, so that a large worker pool does not delay
     * the controllers. Those nodes copy the binary during their own joins.
     */
    private isFinished = false;

    private constructor(private readonly node: Node) {}

    /**
     * Runs a create or an update, then waits for the copies in progress and removes the files that will not be used.
     */
    static async during<T>(node: Node, action: (prefetch: Prefetch) => Promise<T>): Promise<T> {
        const { inputs, run } = node;
        const prefetch = new Prefetch(node);
        const unused = [keyOf(inputs)];
        try {
            const result = await action(prefetch);
            // The join has moved the bundles into place, so there is nothing to clean up.
            run.prefetchedBundles.delete(keyOf(inputs));
            return result;
        } catch (error) {
            unused.push(...run.dependents.of(inputs.owner).map(({ kind, owner }) => keyOf({ role: kind, owner })));
            throw error;
        } finally {
            prefetch.isFinished = true;
            await prefetch.toDependents;
            await Promise.all(unused.map((key) => prefetch.discard(key)));
        }
    }

    /**
     * The path of the binary that was copied for this node. Undefined if the machine or the `k0s` inputs have changed
     * since the copy.
     */
    pathFor({ inputs, hostFacts }: Pick<Machine, "inputs" | "hostFacts">): string | undefined {
        const file = this.node.run.prefetched.get(keyOf(inputs));
        const isSame = file?.machineId === hostFacts.machineId && isDeepStrictEqual(file.k0s, inputs.k0s);
        return isSame ? file.path : undefined;
    }

    /**
     * Starts the copies before a controller takes the lock. If no other node is joining, an early copy saves no time,
     * so nothing is written to the host until its preflight checks have passed.
     */
    async beforeJoin({ session, facts, plan }: Round<AddOnHost>): Promise<void> {
        const { log, cluster, run } = session;
        const { host: hostFacts } = plan;
        const inputs = inputsOnHost(session.inputs, hostFacts);
        const source = helperBinary(session);
        const joins = inputs.role !== "worker" && plan.steps.kind === "join" && plan.undo === undefined;
        if (!joins) return;
        const access = { cluster, clusterFacts: facts.cluster };
        const target = session.target.onMachine({ machineId: hostFacts.machineId });
        const receiver = { ...access, inputs, log, target, hostFacts };
        const wantsBinary = !run.prefetched.has(keyOf(inputs)) && wantsBinaryEarly(hostFacts, inputs, source.version);
        const hasDependents = wantsBinary && this.supplyDependents(source, access) > 0;
        const hasPeers = run.inFlight.isAddingController(inputs);
        if (wantsBinary && (hasDependents || hasPeers)) await this.copy(receiver, source);
        if (hasPeers && mayReceiveEarly(hostFacts, inputs, inputs.k0s.version ?? source.version))
            await this.copyBundles(receiver);
    }

    /** Starts copying to the dependents that are not in the cluster, and returns their number. */
    supplyDependents(source: BinarySource, access: ClusterAccess = {}): number {
        if (this.toDependents !== undefined) return 0;
        const { inputs: own, run } = this.node;
        const { members = [], nodes = [] } = access.clusterFacts ?? {};
        const joined = [
            ...members.flatMap(({ peerHosts }) => peerHosts),
            ...nodes.flatMap(({ addresses }) => addresses),
        ];
        const dependents = checkedDependents(run.dependents.claim(own.owner, "join"), own);
        const joining = dependents.filter(({ host }) => !shareAddress([host], joined));
        const queue = new Queue(PARALLEL_COPIES);
        this.toDependents = settleAll(...joining.map((inputs) => queue.run(() => this.supply(inputs, source, access))));
        return joining.length;
    }

    /**
     * Copies k0s and the image bundles to one dependent. Never throws, because Pulumi must still store the controller's
     * result. The dependent's own join reports any problem.
     */
    private async supply(inputs: NodeInputs, source: BinarySource, access: ClusterAccess): Promise<void> {
        if (this.isFinished) return;
        try {
            const machine = await openDependent(withJoinVersion(inputs, source.version));
            if ("skipped" in machine || !isUnclaimed(machine.hostFacts)) return;
            const { hostFacts, inputs: own } = machine;
            if (wantsBinaryEarly(hostFacts, own, source.version)) await this.copy({ ...access, ...machine }, source);
            if (mayReceiveEarly(hostFacts, own, own.k0s.version ?? source.version)) await this.copyBundles(machine);
        } catch (error) {
            logOf(inputs).line(`k0s was not copied in advance: ${reasonOf(error)}`);
        }
    }

    private async copy(receiver: Prefetching, source: BinarySource): Promise<void> {
        const path = await prefetchBinary(receiver, source);
        if (path === undefined) return;
        const { inputs, log, target } = receiver;
        const { machineId } = receiver.hostFacts;
        // Verify only the machine ID before deleting, because the join rewrites the host's ownership file.
        const remove = (): Promise<void> =>
            target
                .onMachine({ machineId })
                .removeFiles([path], commandDeadline())
                .catch((error: unknown) => log.line(`could not remove ${path}: ${reasonOf(error)}`));
        this.node.run.prefetched.set(keyOf(inputs), { path, machineId, k0s: inputs.k0s, remove });
    }

    private async copyBundles(receiver: Prefetching): Promise<void> {
        const { inputs, log, target } = receiver;
        const { prefetchedBundles } = this.node.run;
        if (this.isFinished || prefetchedBundles.has(keyOf(inputs))) return;
        if (Object.keys(bundlesOf(inputs)).length === 0) return;
        const made: PrefetchedPaths = { files: [], directories: [] };
        // Verify only the machine ID before deleting, because the join rewrites the host's ownership file.
        const { material } = target.onMachine({ machineId: receiver.hostFacts.machineId });
        prefetchedBundles.set(keyOf(inputs), () =>
            material
                .remove(made.files, made.directories, commandDeadline())
                .catch((error: unknown) => log.line(`could not remove ${made.files.join(", ")}: ${reasonOf(error)}`)),
        );
        await prefetchBundles(receiver, made);
    }

    private async discard(key: string): Promise<void> {
        const { prefetched, prefetchedBundles } = this.node.run;
        const [file, removeBundles] = [prefetched.get(key), prefetchedBundles.get(key)];
        prefetched.delete(key);
        prefetchedBundles.delete(key);
        await removeBundles?.();
        await file?.remove();
    }
}
