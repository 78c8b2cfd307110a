/**
 * Builds the arguments for running a join's preflight checks early, against the host and cluster as they will be when
 * the join starts.
 */
import type { Host } from "../../adapters/host";
import { withoutFiles } from "../../adapters/host/without-files";
import { CONFIG_PATH, TOKEN_PATH } from "../../adapters/k0s/paths";
import { nodeNameOf } from "../../decide/host/names";
import type { Findings } from "../../decide/plans/findings";
import { withoutFutureMembers } from "../../decide/plans/forecast";
import { addressOfNode } from "../../decide/plans/future-joins";
import { withoutNodes } from "../../decide/plans/predecessors";
import { clusterWithout, type RebuildRemoval } from "../../decide/plans/rebuild";
import { isErasedByReset, type Predecessor, successorOnResetHost } from "../../decide/plans/reuse-host";
import { isOtherMachine } from "../../decide/state/identity";
import type { AddOnHost } from "../../decide/tasks/add";
import { NO_LOCK } from "../../lock/no-lock";
import { NO_CLUSTER_YET } from "../../model/bootstrap";
import type { HostFacts } from "../../model/host";
import { dryRunHost, dryRunJoin, type JoinContext } from "../../pipelines/before-join";
import type { Run } from "../../run/run";
import type { Candidate } from "../../stages/checks/preflight";
import { type HostOperation, type Machine, newProgress } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { controllersOf, hostOperationOf } from "../reconcile/operation";
import type { Round } from "../reconcile/task";

export type FutureJoin = readonly [HostOperation, JoinContext];

export function futureJoin(operation: HostOperation, run: Run, leaving: readonly bigint[] = []): FutureJoin {
    return [operation, { controllers: operation.kind === "worker" ? [] : controllersOf(operation, run), leaving }];
}

/**
 * Simulates the join after the plan's dead nodes have been removed and any interrupted attempt has been rolled back.
 */
export function plannedJoin(round: Round<AddOnHost>): FutureJoin {
    const { session, facts, plan } = round;
    const { removeFirst = [], undo } = plan;
    const rest = withoutNodes(facts.cluster, removeFirst);
    const clusterFacts = { ...rest, members: rest.members.filter(({ id }) => id !== undo?.member?.id) };
    const operation = hostOperationOf(round, { clusterFacts, isRepair: removeFirst.length > 0 });
    return futureJoin(undo === undefined ? operation : afterOwnReset(operation), session.run);
}

/** Simulates the join in a rebuild, which removes a node and then joins the machine at its address (safety.md 12). */
export function joinAfterRebuild(round: Round<RebuildRemoval>, host: HostFacts): FutureJoin {
    const { session, facts, plan } = round;
    const { removal, removeFirst = [] } = plan;
    const node = { host, inputs: facts.inputs };
    const operation = hostOperationOf(
        { ...round, plan: { host } },
        {
            clusterFacts: clusterWithout(withoutNodes(facts.cluster, removeFirst), removal),
            isRepair: true,
            ...(isOtherMachine(host, facts.state) && {
                nodeName: nodeNameOf(host, facts.inputs),
                peerAddress: addressOfNode(node),
            }),
        },
    );
    const rejoining = removal.steps.machine === "none" ? operation : afterOwnReset(operation);
    return futureJoin(rejoining, session.run, removal.member && [removal.member.id]);
}

/** Simulates the machine after a reset has erased the directories that its inputs specify. */
export function afterOwnReset<M extends Machine>(machine: M): M {
    const { hostFacts, inputs, target, progress } = machine;
    const old = { ...inputs, installedBinary: progress.installedBinary };
    const reset = successorOnResetHost({ host: hostFacts, inputs }, old);
    return {
        ...machine,
        hostFacts: reset.host,
        inputs: reset.inputs,
        target: withoutErasedFiles(target, hostFacts, old),
        progress: newProgress(),
    };
}

const CONTAINERD_CONFIG = "/etc/k0s/containerd.toml";

/**
 * Returns a view of `target` without the files that resetting the old node will delete. `host` holds the facts from
 * before that reset.
 */
export function withoutErasedFiles(target: Host, host: HostFacts, old: Predecessor): Host {
    return withoutFiles(target, async (path) => {
        if ([CONFIG_PATH, TOKEN_PATH].includes(path) || isErasedByReset(path, host, old)) return true;
        if (path !== CONTAINERD_CONFIG) return false;
        return /^.*k0s_managed=true/.test((await target.readFile(path, commandDeadline()))?.toString() ?? "");
    });
}

/** Runs the checks that write nothing. The cluster facts may include controllers that have yet to join. */
export function dryRunFutureJoin([operation, context]: FutureJoin, unknown?: readonly string[]): Promise<Findings> {
    return dryRunJoin({ ...operation, clusterFacts: withoutFutureMembers(operation.clusterFacts) }, context, unknown);
}

/** What is known of a cluster that does not exist yet. */
interface FutureCluster extends Pick<Candidate, "clockReading"> {
    readonly version: string;
    readonly config: unknown;
}

/** Runs the checks that need only the host. */
export function dryRunWithoutCluster(
    machine: Machine,
    { version, config, ...clock }: FutureCluster,
    unknown?: readonly string[],
): Promise<Findings> {
    const { hostFacts: host, inputs } = machine;
    const candidate: Candidate = {
        ...machine,
        ...clock,
        ...{ nodeName: nodeNameOf(host, inputs), peerAddress: addressOfNode({ host, inputs }) },
        ...{ token: "", wasAlreadyChanged: false, held: NO_LOCK },
        cluster: { config, helperFacts: { clusterId: NO_CLUSTER_YET, k0sVersion: version } },
    };
    return dryRunHost(candidate, unknown);
}
