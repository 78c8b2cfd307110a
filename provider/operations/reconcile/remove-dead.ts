/**
 * Removes dead nodes that the program no longer wants, ahead of Pulumi's own delete, if they block another operation.
 * For example, a dead controller must leave etcd before its replacement can join (safety.md 25).
 */
import type { RemovePlan } from "../../decide/plans/plan";
import type { ReplacementContext } from "../../decide/plans/predecessors";
import { findNodeAndMember } from "../../decide/state/dead-nodes";
import type { Facts } from "../../decide/tasks/facts";
import { decideDeadRemoval } from "../../decide/tasks/remove";
import { addressesOf } from "../../model/addresses";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { unreachableHostsFromEnv } from "../../run/permissions";
import type { Component } from "../../run/program";
import type { Run } from "../../run/run";
import { verifyDead } from "../../stages/checks/verify-dead";
import { removeNode } from "./remove-node";
import { type DeadNode, newNode } from "./session";
import type { Task } from "./task";

/**
 * Collects what is needed to decide which dead nodes this node's operation may remove: the nodes that are being
 * replaced, the hosts that the program still lists, and whether `onUnreachable` permits each removal.
 */
export function replacementContextOf(
    run: Run,
    { inputs, host, cluster, records }: Facts,
    component: Component | undefined = run.program.componentOf(inputs),
): ReplacementContext {
    const { program } = run;
    const { owner } = inputs;
    return {
        ...{ kind: nodeKindOf(inputs.role), owner, records, removeUnreachableHosts: unreachableHostsFromEnv() },
        lifecycle: program.lifecycleOf(inputs),
        mayRemoveUnreachable: permitsDeadRemoval(inputs),
        ...(component && {
            component: {
                ...component,
                mayRemoveUnreachable: permitsDeadRemoval(component.settings),
                hostsInRun: program.hostsInRun(component),
            },
        }),
        replaced: program.replacements
            .listConcurrent(inputs, cluster.helper.clusterId)
            .map(({ old }) => ({ node: old, mayRemoveUnreachable: permitsDeadRemoval(run.removalInputs(old)) })),
        keptAddresses: [inputs.host, ...(host === undefined ? [] : addressesOf(host)), ...program.hosts()],
    };
}

function permitsDeadRemoval({ onUnreachable }: { readonly onUnreachable?: unknown }): boolean {
    return onUnreachable === "remove-from-cluster";
}

/**
 * Builds the inputs and state for removing a dead node. If the node is being replaced, Pulumi has passed its stored
 * inputs to `diff`, and they are used. Otherwise the inputs are copied from the node whose operation is blocked.
 */
export function deadNodeOf(run: Run, { inputs, cluster }: Facts, deadNode: DepartingNode): DeadNode {
    const { clusterId, caFingerprint } = cluster.helper;
    const storedState = run.program.replacements
        .listConcurrent(inputs, clusterId)
        .find(({ old }) => old === deadNode)?.old;
    const { hostKey: _, ...connection } = inputs.connection;
    const { nodeName: _name, privateAddress: _address, ...sharedInputs } = inputs;
    const hasKubelet = inputs.role === "controller" && findNodeAndMember(deadNode, cluster).node !== undefined;
    const deadNodeInputs: NodeInputs = storedState
        ? run.removalInputs(storedState)
        : {
              ...sharedInputs,
              connection,
              role: hasKubelet ? "controller+worker" : inputs.role,
              owner: deadNode.owner,
              host: deadNode.host,
          };
    const inputsWithPermission = {
        ...deadNodeInputs,
        cluster: inputs.cluster,
        onUnreachable: "remove-from-cluster",
    } as const;
    return newNode(run, inputsWithPermission, { ...deadNode, clusterId, caFingerprint });
}

/**
 * Confirms that the node is dead, then removes it. Progress is recorded as in any removal, so after an interruption
 * either the blocked operation or Pulumi's delete can finish it.
 */
export function deadNodeRemovalTask({ state }: DeadNode): Task<RemovePlan, void> {
    return {
        action: "remove",
        plan: (facts) => decideDeadRemoval(facts, state),
        apply: async (round) => {
            await verifyDead(round.session, state, round.facts.cluster);
            await removeNode(round, { presumedDead: state });
        },
    };
}
