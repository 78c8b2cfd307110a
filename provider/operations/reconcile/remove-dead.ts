/**
 * Removes a dead node that blocks another node's operation (safety.md 25). Suppose that the program replaces the dead
 * controller c1 with c4. Pulumi creates c4 before it deletes c1, but c1 must leave etcd before c4 can join. The create
 * of c4 therefore removes c1 itself.
 */
import type { Kube } from "../../adapters/kube";
import { parseRemovedControllers } from "../../cluster/removed-controllers";
import { listRemovableGhosts } from "../../decide/inventory/ghosts";
import type { RemovePlan } from "../../decide/plans/plan";
import { findDisplacedNodes, type Predecessor, type ReplacementContext } from "../../decide/dead-nodes/predecessors";
import { findNodeAndMember, statusOf } from "../../decide/dead-nodes/dead-nodes";
import type { Facts } from "../../decide/tasks/facts";
import { decideDeadRemoval } from "../../decide/tasks/remove";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import { nodeKindOf, type NodeInputs, type NodeKind } from "../../model/inputs";
import type { DepartingNode } from "../../model/program/intent";
import { unreachableHostsFromEnv } from "../../run/permissions";
import type { Component } from "../../run/program";
import type { Run } from "../../run/run";
import { verifyDead } from "../../stages/checks/verify-dead";
import { borrowInputs } from "../inventory/borrowed-inputs";
import { permitsRemovalAt } from "./host-keys";
import { removeNode } from "./remove-node";
import { type DeadNode, newNode } from "./session";
import type { Task } from "./task";

type ReplacementFacts = Pick<Facts, "inputs" | "host" | "cluster" | "records" | "ghosts"> &
    Partial<Pick<Facts, "state">>;

/**
 * Collects the data that determines which dead nodes an operation may remove. The `Facts` describe the operation's own
 * node (c4 above), and `component` is that node's control plane or worker pool.
 */
export function replacementContextOf(
    run: Run,
    { inputs, host, cluster, records, ghosts = [], state }: ReplacementFacts,
    component: Component | undefined = run.program.componentOf(inputs),
): ReplacementContext {
    const { program } = run;
    const { owner } = inputs;
    const kind = nodeKindOf(inputs.role);
    const otherKindHosts = program.nodes().flatMap((node) => (node.kind === kind ? [] : (node.host ?? [])));
    const asPredecessor = (node: DepartingNode): Predecessor => ({
        // Only a controller's resource options are recorded in the cluster.
        node: { ...node, lifecycle: node.lifecycle ?? program.lifecycleOf({ role: kindOf(node), owner: node.owner }) },
        mayRemoveUnreachable:
            haveCommonAddress([node.host], unreachableHostsFromEnv()) || permitsRemovalAt(run, inputs.host, node.owner),
    });
    return {
        kind,
        owner,
        records,
        removeUnreachableHosts: unreachableHostsFromEnv(),
        ghosts: listRemovableGhosts(ghosts, owner),
        lifecycle: program.lifecycleOf(inputs),
        mayRemoveUnreachable: permitsDeadRemoval(inputs),
        ...(component && {
            component: {
                ...component,
                mayRemoveUnreachable: permitsDeadRemoval(component.settings),
                hostsInRun: program.components.hostsInRun(component),
            },
        }),
        // The old nodes that Pulumi replaces in this run. Each has its own `onUnreachable` setting.
        replaced: program.replacements.listConcurrent(inputs, cluster.helperController.clusterId).map(({ old }) => ({
            node: old,
            // Computed on demand: the inputs are costly to derive, and needed only for a node that is down.
            get mayRemoveUnreachable() {
                return permitsDeadRemoval(run.removalInputs(old));
            },
        })),
        // To a stored node that was renamed, its own objects would look like another resource's.
        displaced:
            state?.nodeName === undefined && host ? findDisplacedNodes(owner, host, cluster).map(asPredecessor) : [],
        keptAddresses: [
            inputs.host,
            ...(host === undefined ? [] : addressesOf(host)),
            ...program.hosts().filter((address) => !otherKindHosts.includes(address)),
        ],
    };
}

/**
 * True if the new node replaces a dead node that was already removed: by another join, an interrupted run or an earlier
 * delete.
 */
export async function replacesRemovedDeadNode(
    replacementContext: ReplacementContext,
    cluster: ClusterFacts,
    kube: Kube,
): Promise<boolean> {
    const { kind, mayRemoveUnreachable, removeUnreachableHosts, replaced } = replacementContext;
    // A repair requires the user's permission to remove unreachable nodes, and matters only if a Node is NotReady.
    const hasPermission = mayRemoveUnreachable || removeUnreachableHosts.length > 0;
    if (!hasPermission || cluster.nodes.every(({ ready }) => ready)) return false;
    // `replaced` lists the nodes in the stack's state that Pulumi replaces in this run.
    if (replaced.some(({ node }) => statusOf(node, cluster).livenessState === "dead")) return true;
    if (kind === "worker") return false;
    return parseRemovedControllers(await kube.clusterAnnotations()).at(-1)?.wasDead === true;
}

function kindOf({ memberId }: DepartingNode): NodeKind {
    return memberId === undefined ? "worker" : "controller";
}

function permitsDeadRemoval({ onUnreachable }: { readonly onUnreachable?: unknown }): boolean {
    return onUnreachable === "remove-from-cluster";
}

/**
 * Builds the inputs and state for removing a dead node, since Pulumi has not called `delete` with them yet. If the dead
 * node is being replaced, its stored state is known from Pulumi's `diff` call. Otherwise this copies the blocked node's
 * `inputs`, without the settings that identify a machine, or borrows from a node of the dead node's kind.
 */
export function deadNodeOf(run: Run, { inputs, cluster }: Facts, departingNode: DepartingNode): DeadNode {
    const { clusterId, caFingerprint } = cluster.helperController;
    const storedState = run.program.replacements
        .listConcurrent(inputs, clusterId)
        .find(({ old }) => old === departingNode)?.old;
    const { hostKey: _, ...connection } = inputs.connection;
    const { nodeName: _name, privateAddress: _address, ...sharedInputs } = inputs;
    // The copied role may be wrong: a dead controller that has a Node object also ran a kubelet.
    const hasNode = findNodeAndMember(departingNode, cluster).node !== undefined;
    const role = inputs.role === "controller" && hasNode ? "controller+worker" : inputs.role;
    const { owner, host, nodeName } = departingNode;
    const kind = kindOf(departingNode);
    const copyInputs = (): NodeInputs =>
        kind === nodeKindOf(role)
            ? { ...sharedInputs, connection, role, owner, host }
            : borrowInputs(run, { kind, owner, host, nodeName, hasNode, notReadyWorkers: 0 }, inputs);
    const deadNodeInputs = storedState ? run.removalInputs(storedState) : copyInputs();
    // The plan has already verified that the user permits this removal. The permission may have come from another
    // source than these inputs, such as `PULUMI_MKE_REMOVE_UNREACHABLE`, so set `onUnreachable` explicitly.
    const inputsWithPermission = {
        ...deadNodeInputs,
        cluster: inputs.cluster,
        onUnreachable: "remove-from-cluster",
    } as const;
    // Only a Node records the token. Without it, the marker that survives `k0s reset` would pass for a replacement's.
    const { memberId, token = memberId && run.outputs.findMember(clusterId, memberId)?.token } = departingNode;
    return newNode(run, inputsWithPermission, { ...departingNode, ...(token && { token }), clusterId, caFingerprint });
}

/**
 * Confirms that the node is dead, then removes it. The progress is recorded, so either the blocked operation or
 * Pulumi's delete can finish an interrupted removal.
 */
export function deadNodeRemovalTask({ state }: DeadNode): Task<RemovePlan, void> {
    return {
        action: "remove",
        plan: (facts) => decideDeadRemoval(facts, state),
        apply: async (round) => {
            await verifyDead(round.session, state, round.facts.cluster);
            await removeNode(round, { presumedDeadNode: state });
        },
    };
}
