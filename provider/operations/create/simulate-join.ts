/**
 * Lets a join's preflight checks run before the destructive steps that precede the join.
 *
 * For example, the repair of w1 removes w1 from the cluster, resets its host and joins the host again. If w1 could not
 * rejoin, the repair should fail before the removal. But at that time, the checks would object to w1's own k0s
 * installation. So the checks run against a prediction of the host and the cluster after the removal.
 *
 * The `dryRun*` functions run the checks. The other functions only build their arguments.
 */
import { peerAddressesOf } from "../../model/addresses";
import type { Host } from "../../adapters/host";
import { withHiddenFiles } from "../../adapters/host/hide-files";
import { CONFIG_PATH, TOKEN_PATH } from "../../adapters/k0s/paths";
import { nodeNameOf } from "../../decide/host/names";
import type { Findings } from "../../decide/preview/findings";
import { withoutFutureMembers } from "../../decide/preview/live-preview";
import { addressOfNode } from "../../decide/join/future-joins";
import { withoutNodes } from "../../decide/dead-nodes/predecessors";
import { clusterAfterRemovePlan, type RebuildRemoval, withoutManagedDropIns } from "../../decide/removal/rebuild";
import { isErasedByReset, type ResetNodeSettings, successorOnResetHost } from "../../decide/join/reuse-host";
import { isOtherMachine } from "../../decide/identity/identity";
import type { AddPlanWithHost } from "../../decide/tasks/add";
import { NO_LOCK } from "../../lock/no-lock";
import { NO_CLUSTER_YET } from "../../model/membership/bootstrap";
import type { HostFacts } from "../../model/host";
import { dryRunHostChecks, dryRunJoin, type JoinContext } from "../../pipelines/join-checks";
import type { Run } from "../../run/run";
import type { PreflightTarget } from "../../stages/checks/preflight";
import { type HostOperation, type HostContext, newProgress } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { openOtherControllers, hostOperationOf } from "../reconcile/operation";
import type { ReconcileRound } from "../reconcile/task";
import { CONTAINERD_CONFIG } from "../../adapters/k0s/containerd-config";

/** The arguments for the checks of a join that has not started yet. */
export type FutureJoin = readonly [HostOperation, JoinContext];

/** `leavingMemberIds` are the etcd members that are removed before the join. The checks ignore their health. */
export function toFutureJoin(operation: HostOperation, run: Run, leavingMemberIds: readonly bigint[] = []): FutureJoin {
    return [
        operation,
        { controllers: operation.kind === "worker" ? [] : openOtherControllers(operation, run), leavingMemberIds },
    ];
}

/** Predicts the state in which a new node joins. `round` holds the connections, the observed state and the plan. */
export function predictPlannedJoin(round: ReconcileRound<AddPlanWithHost>): FutureJoin {
    const { session, facts, plan } = round;
    // Before the join, the dead nodes in `blockingDeadNodes` are removed, and an interrupted join (`undo`) is rolled
    // back.
    const { blockingDeadNodes = [], undo } = plan;
    const remainingCluster = withoutNodes(facts.cluster, blockingDeadNodes);
    const clusterFacts = {
        ...remainingCluster,
        members: remainingCluster.members.filter(({ id }) => id !== undo?.member?.id),
    };
    // With `isForDeadNode`, other broken nodes do not block the join.
    const operation = hostOperationOf(round, { clusterFacts, isForDeadNode: blockingDeadNodes.length > 0 });
    return toFutureJoin(undo === undefined ? operation : predictContextAfterReset(operation), session.run);
}

/**
 * Predicts the state in which a node rejoins during a "rebuild". A rebuild repairs a node by removing the node from the
 * cluster and joining its host again (safety.md 12).
 */
export function predictRebuildJoin(round: ReconcileRound<RebuildRemoval>, hostFacts: HostFacts): FutureJoin {
    const { session, facts, plan } = round;
    const { removal, blockingDeadNodes = [] } = plan;
    const node = { host: hostFacts, inputs: facts.inputs };
    // The removal of a worker deletes the managed files even from a host that needs no reset.
    const deletesManagedFiles = facts.inputs.role === "worker" && removal.touchesHost;
    const operation = hostOperationOf(
        { ...round, plan: { host: deletesManagedFiles ? withoutManagedDropIns(hostFacts) : hostFacts } },
        {
            clusterFacts: clusterAfterRemovePlan(withoutNodes(facts.cluster, blockingDeadNodes), removal),
            isForDeadNode: true,
            // If a new machine has taken over the SSH address, the old Node name and peer address may not apply.
            ...(isOtherMachine(hostFacts, facts.state) && {
                nodeName: nodeNameOf(hostFacts, facts.inputs),
                peerAddress: addressOfNode(node, peerAddressesOf(facts.cluster.members)),
            }),
        },
    );
    const rejoinOperation = removal.steps.hostCleanup === "none" ? operation : predictContextAfterReset(operation);
    return toFutureJoin(rejoinOperation, session.run, removal.member && [removal.member.id]);
}

/**
 * Returns a copy of the context that describes the host as it will be after k0s is reset. The host is not changed. In
 * the context, `hostFacts` is the probed state of the host, and `target` is the SSH connection to the host.
 */
export function predictContextAfterReset<M extends HostContext>(hostContext: M): M {
    const { hostFacts, inputs, target, progress } = hostContext;
    // The node to reset (predecessor) and the node that joins afterwards (successor) have the same inputs here.
    const predecessor = { ...inputs, installedBinary: progress.installedBinary };
    const afterReset = successorOnResetHost({ host: hostFacts, inputs }, predecessor);
    return {
        ...hostContext,
        hostFacts: afterReset.host,
        inputs: afterReset.inputs,
        target: withoutErasedFiles(target, hostFacts, predecessor),
        progress: newProgress(),
    };
}

/**
 * Wraps the SSH connection `target` to hide the files that the reset of the old node (`predecessor`) will delete.
 * `hostFacts` describes the host before that reset.
 */
export function withoutErasedFiles(target: Host, hostFacts: HostFacts, predecessor: ResetNodeSettings): Host {
    return withHiddenFiles(target, async (path) => {
        if ([CONFIG_PATH, TOKEN_PATH].includes(path) || isErasedByReset(path, hostFacts, predecessor)) return true;
        if (path !== CONTAINERD_CONFIG) return false;
        // The reset deletes containerd.toml only if its first line shows that k0s generated it.
        const content = await target.readFile(path, commandDeadline());
        return /^.*k0s_managed=true/.test(content?.toString() ?? "");
    });
}

/** Runs the join's read-only checks. `unknownInputs` names the inputs whose values Pulumi does not know yet. */
export function dryRunFutureJoin(
    [operation, context]: FutureJoin,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    return dryRunJoin(
        // A predicted cluster may list controllers that have yet to join. Omit them: nothing listens on their ports.
        { ...operation, clusterFacts: withoutFutureMembers(operation.clusterFacts) },
        context,
        unknownInputs,
    );
}

/** What is known of a cluster that does not exist yet. */
interface FutureCluster extends Pick<PreflightTarget, "clockReading"> {
    readonly version: string;
    readonly config: unknown;
}

/** Runs the checks that need only the host, for a node whose cluster does not exist yet. */
export function dryRunWithoutCluster(
    hostContext: HostContext,
    { version, config, ...clock }: FutureCluster,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    const { hostFacts: host, inputs } = hostContext;
    const preflightContext: PreflightTarget = {
        ...hostContext,
        ...clock,
        nodeName: nodeNameOf(host, inputs),
        peerAddress: addressOfNode({ host, inputs }),
        // Placeholders: no operation has started, so the node has no ownership token and holds no lock.
        token: "",
        wasAlreadyChanged: false,
        heldLock: NO_LOCK,
        cluster: { config, helperControllerFacts: { clusterId: NO_CLUSTER_YET, k0sVersion: version } },
    };
    return dryRunHostChecks(preflightContext, unknownInputs);
}
