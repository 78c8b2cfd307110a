/**
 * Removes dead nodes that the program no longer wants, ahead of Pulumi's own delete, if they block another operation.
 * For example, a dead controller must leave etcd before its replacement can join (safety.md 25).
 */
import type { RemovePlan } from "../../decide/plans/plan";
import type { Succession } from "../../decide/plans/predecessors";
import { findNodeAndMember } from "../../decide/state/dead";
import type { Facts } from "../../decide/tasks/facts";
import { decideDeadRemoval } from "../../decide/tasks/remove";
import { addressesOf } from "../../model/addresses";
import { kindOf, type NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { namedUnreachable } from "../../run/permissions";
import type { Component } from "../../run/program";
import type { Run } from "../../run/run";
import { verifyDead } from "../../stages/checks/prove-dead";
import { removeNode } from "./remove-node";
import { type DeadNode, newNode } from "./session";
import type { Task } from "./task";

/**
 * Collects what is needed to decide which dead nodes this node's operation may remove: the nodes that are being
 * replaced, the hosts that the program still lists, and whether `onUnreachable` permits each removal.
 */
export function successionOf(
    run: Run,
    { inputs, host, cluster, records }: Facts,
    component: Component | undefined = run.program.componentOf(inputs),
): Succession {
    const { program } = run;
    const { owner } = inputs;
    return {
        ...{ kind: kindOf(inputs.role), owner, records, named: namedUnreachable() },
        lifecycle: program.lifecycleOf(inputs),
        isPermitted: permits(inputs),
        ...(component && {
            component: {
                ...component,
                isPermitted: permits(component.settings),
                hostsInRun: program.hostsInRun(component),
            },
        }),
        replaced: program.replacements
            .beside(inputs, cluster.helper.clusterId)
            .map(({ old }) => ({ node: old, isPermitted: permits(run.removalInputs(old)) })),
        kept: [inputs.host, ...(host === undefined ? [] : addressesOf(host)), ...program.hosts()],
    };
}

function permits({ onUnreachable }: { readonly onUnreachable?: unknown }): boolean {
    return onUnreachable === "remove-from-cluster";
}

/**
 * Builds the inputs and state for removing a dead node. If the node is being replaced, Pulumi has passed its stored
 * inputs to `diff`, and they are used. Otherwise the inputs are copied from the node whose operation is blocked.
 */
export function deadNodeOf(run: Run, { inputs, cluster }: Facts, dead: DepartingNode): DeadNode {
    const { clusterId, caFingerprint } = cluster.helper;
    const stored = run.program.replacements.beside(inputs, clusterId).find(({ old }) => old === dead)?.old;
    const { hostKey: _, ...connection } = inputs.connection;
    const { nodeName: _name, privateAddress: _address, ...shared } = inputs;
    const hasKubelet = inputs.role === "controller" && findNodeAndMember(dead, cluster).node !== undefined;
    const own: NodeInputs = stored
        ? run.removalInputs(stored)
        : {
              ...shared,
              connection,
              role: hasKubelet ? "controller+worker" : inputs.role,
              owner: dead.owner,
              host: dead.host,
          };
    const permitted = { ...own, cluster: inputs.cluster, onUnreachable: "remove-from-cluster" } as const;
    return newNode(run, permitted, { ...dead, clusterId, caFingerprint });
}

/**
 * Confirms that the node is dead, then removes it. Progress is recorded as in any removal, so after an interruption
 * either the blocked operation or Pulumi's delete can finish it.
 */
export function removalOfDead({ state }: DeadNode): Task<RemovePlan, void> {
    return {
        action: "remove",
        plan: (facts) => decideDeadRemoval(facts, state),
        apply: async (round) => {
            await verifyDead(round.session, state, round.facts.cluster);
            await removeNode(round, { presumedDead: state });
        },
    };
}
