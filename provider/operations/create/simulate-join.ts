/**
 * Builds the arguments for running a join's preflight checks early, against the host and cluster as they will be when
 * the join starts.
 */
import type { Host } from "../../adapters/host";
import { withHiddenFiles } from "../../adapters/host/hide-files";
import { CONFIG_PATH, TOKEN_PATH } from "../../adapters/k0s/paths";
import { nodeNameOf } from "../../decide/host/names";
import type { Findings } from "../../decide/plans/findings";
import { withoutFutureMembers } from "../../decide/plans/forecast";
import { addressOfNode } from "../../decide/plans/future-joins";
import { withoutNodes } from "../../decide/plans/predecessors";
import { clusterAfterRemovePlan, type RebuildRemoval } from "../../decide/plans/rebuild";
import { isErasedByReset, type Predecessor, successorOnResetHost } from "../../decide/plans/reuse-host";
import { isOtherMachine } from "../../decide/state/identity";
import type { AddPlanWithHost } from "../../decide/tasks/add";
import { NO_LOCK } from "../../lock/no-lock";
import { NO_CLUSTER_YET } from "../../model/bootstrap";
import type { HostFacts } from "../../model/host";
import { dryRunHostChecks, dryRunJoin, type JoinContext } from "../../pipelines/join-checks";
import type { Run } from "../../run/run";
import type { PreflightTarget } from "../../stages/checks/preflight";
import { type HostOperation, type HostContext, newProgress } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { openOtherControllers, hostOperationOf } from "../reconcile/operation";
import type { Round } from "../reconcile/task";

export type FutureJoin = readonly [HostOperation, JoinContext];

export function toFutureJoin(operation: HostOperation, run: Run, leavingMemberIds: readonly bigint[] = []): FutureJoin {
    return [
        operation,
        { controllers: operation.kind === "worker" ? [] : openOtherControllers(operation, run), leavingMemberIds },
    ];
}

/**
 * Simulates the join after the plan's dead nodes have been removed and any interrupted attempt has been rolled back.
 */
export function simulatePlannedJoin(round: Round<AddPlanWithHost>): FutureJoin {
    const { session, facts, plan } = round;
    const { removeFirst = [], undo } = plan;
    const remainingCluster = withoutNodes(facts.cluster, removeFirst);
    const clusterFacts = {
        ...remainingCluster,
        members: remainingCluster.members.filter(({ id }) => id !== undo?.member?.id),
    };
    const operation = hostOperationOf(round, { clusterFacts, isRepair: removeFirst.length > 0 });
    return toFutureJoin(undo === undefined ? operation : simulateReset(operation), session.run);
}

/** Simulates the join in a rebuild, which removes a node and then joins the machine at its address (safety.md 12). */
export function simulateRebuildJoin(round: Round<RebuildRemoval>, host: HostFacts): FutureJoin {
    const { session, facts, plan } = round;
    const { removal, removeFirst = [] } = plan;
    const node = { host, inputs: facts.inputs };
    const operation = hostOperationOf(
        { ...round, plan: { host } },
        {
            clusterFacts: clusterAfterRemovePlan(withoutNodes(facts.cluster, removeFirst), removal),
            isRepair: true,
            ...(isOtherMachine(host, facts.state) && {
                nodeName: nodeNameOf(host, facts.inputs),
                peerAddress: addressOfNode(node),
            }),
        },
    );
    const rejoinOperation = removal.steps.hostCleanup === "none" ? operation : simulateReset(operation);
    return toFutureJoin(rejoinOperation, session.run, removal.member && [removal.member.id]);
}

/** Simulates the machine after a reset has erased the directories that its inputs specify. */
export function simulateReset<M extends HostContext>(machine: M): M {
    const { hostFacts, inputs, target, progress } = machine;
    const predecessor = { ...inputs, installedBinary: progress.installedBinary };
    const afterReset = successorOnResetHost({ host: hostFacts, inputs }, predecessor);
    return {
        ...machine,
        hostFacts: afterReset.host,
        inputs: afterReset.inputs,
        target: withoutErasedFiles(target, hostFacts, predecessor),
        progress: newProgress(),
    };
}

const CONTAINERD_CONFIG = "/etc/k0s/containerd.toml";

/**
 * Returns a view of `target` without the files that resetting the old node will delete. `host` holds the facts from
 * before that reset.
 */
export function withoutErasedFiles(target: Host, host: HostFacts, predecessor: Predecessor): Host {
    return withHiddenFiles(target, async (path) => {
        if ([CONFIG_PATH, TOKEN_PATH].includes(path) || isErasedByReset(path, host, predecessor)) return true;
        if (path !== CONTAINERD_CONFIG) return false;
        // The reset deletes containerd.toml only if its first line shows that k0s generated it.
        return /^.*k0s_managed=true/.test((await target.readFile(path, commandDeadline()))?.toString() ?? "");
    });
}

/** Runs the checks that write nothing. The cluster facts may include controllers that have yet to join. */
export function dryRunFutureJoin(
    [operation, context]: FutureJoin,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    return dryRunJoin(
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

/** Runs the checks that need only the host. */
export function dryRunWithoutCluster(
    machine: HostContext,
    { version, config, ...clock }: FutureCluster,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    const { hostFacts: host, inputs } = machine;
    const candidate: PreflightTarget = {
        ...machine,
        ...clock,
        ...{ nodeName: nodeNameOf(host, inputs), peerAddress: addressOfNode({ host, inputs }) },
        ...{ token: "", wasAlreadyChanged: false, heldLock: NO_LOCK },
        cluster: { config, helperFacts: { clusterId: NO_CLUSTER_YET, k0sVersion: version } },
    };
    return dryRunHostChecks(candidate, unknownInputs);
}
