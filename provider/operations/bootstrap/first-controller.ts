import type { HostView } from "../../adapters/host";
import { configForNewCluster } from "../../adapters/k0s/config";
import { HostChangedError } from "../../basics/errors";
import { balancerFor } from "../../decide/host/architecture";
import {
    type BootstrapDecision,
    type BootstrapPlan,
    planBootstrap,
    refuseBootstrap,
} from "../../decide/plans/bootstrap";
import { isRefusal, type Refusal, refusedBy } from "../../decide/plans/refusal";
import { NO_CLUSTER_YET, NO_TICKET, type Ticket, ticketOn } from "../../model/bootstrap";
import type { NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { bootstrapController } from "../../pipelines/bootstrap-controller";
import { waitForCloudInit } from "../../stages/checks/new-host";
import type { BootstrapNode } from "../../stages/service/first-controller";
import type { Prefetch } from "../create/prefetch";
import { checkedDependents } from "../reconcile/dependents";
import type { Node } from "../reconcile/session";
import { machineOn, openTarget, probeTarget } from "../reconcile/target";
import { MARKER_AS_LOCK } from "../../lock/no-lock";
import { type Joiner, openJoiners, refuseUnsuitableJoiners } from "./joiners";
import { survey } from "./survey";
import { rollBack } from "./ticket";

/**
 * Creates the cluster if the node's host holds this ticket, the random ID that permits the stack's one bootstrap (see
 * `ticket.ts`). The caller then completes the node as it would an interrupted join. Returns undefined if the node has
 * to join an existing cluster instead.
 */
export async function bootstrapWith(ticket: Ticket, node: Node, prefetch: Prefetch): Promise<KnownNode | undefined> {
    return attempt(ticket, node, prefetch).catch((error: unknown) => {
        // If the host changed after it was probed, nothing has been installed yet, so plan once more.
        if (!(error instanceof HostChangedError)) throw error;
        return attempt(ticket, node, prefetch);
    });
}

async function attempt(ticket: Ticket, node: Node, prefetch: Prefetch): Promise<KnownNode | undefined> {
    if (ticket.id === NO_TICKET) return undefined;
    const { inputs, run } = node;
    const target = openTarget(node);
    const host = await probeTarget(target, node);
    if (ticketOn(host)?.token !== ticket.id) return undefined;
    if (host.runsCloudInit === true) await waitForCloudInit(machineOn(target, inputs, host));

    const listed = [inputs.host, ...inputs.cluster.controllers.map((one) => one.host)];
    const decide = async (): Promise<BootstrapDecision> => {
        const plan = planBootstrap(await survey(target, inputs), inputs, run.controllers.clusterOf(listed));
        return plan.kind === "bootstrap" ? (refuseConcurrentBootstrap(plan, ticket) ?? plan) : plan;
    };
    const plan = await decide();
    if (isRefusal(plan)) throw refusedBy({ ...plan, begun: true }, inputs.host);
    if (plan.kind === "exists") {
        await rollBack(target, inputs, host);
        return undefined;
    }
    const bootstrapNode = await bootstrapNodeFor(
        target,
        inputs,
        plan,
        checkedDependents(run.dependents.of(inputs.owner), inputs),
    );
    if (isRefusal(bootstrapNode)) throw refusedBy({ ...bootstrapNode, begun: true }, inputs.host);
    const confirm = async (): Promise<void> => {
        const again = await decide();
        if (again.kind === "bootstrap") return;
        throw refusedBy({ ...(isRefusal(again) ? again : refuseBootstrap([again.why])), begun: true }, inputs.host);
    };
    const binary = {
        host: bootstrapNode.target,
        path: bootstrapNode.inputs.k0s.installPath,
        version: plan.version,
        arch: host.arch,
    };
    await bootstrapController(bootstrapNode, { confirm, onStarted: () => prefetch.supplyDependents(binary) });
    return { token: ticket.id, installedBinary: bootstrapNode.progress.installedBinary };
}

/**
 * Refuses if another host holds a ticket, or this host's ticket was overwritten. `issueTicket` removed all older
 * tickets, so any other ticket must come from a concurrent run: a stack of the same name in another Pulumi backend.
 */
function refuseConcurrentBootstrap({ host, staleTickets }: BootstrapPlan, { id }: Ticket): Refusal | undefined {
    const taken = [...staleTickets, ...(ticketOn(host)?.token === id ? [] : [host])];
    if (taken.length === 0) return undefined;
    return refuseBootstrap(taken.map(({ address }) => `${address}: another run has begun a bootstrap on it`));
}

/**
 * Builds the context for bootstrapping the first controller, or refuses if one of the other hosts could not join it
 * later. That check is skipped when resuming an interrupted bootstrap, which must be finished.
 */
async function bootstrapNodeFor(
    target: HostView,
    inputs: NodeInputs,
    plan: BootstrapPlan,
    others: readonly NodeInputs[],
): Promise<BootstrapNode | Refusal> {
    const joiners = await openJoiners(others, plan.version);
    const bootstrapNode = toBootstrapNode(target, inputs, plan, joiners);
    const hasBegun = ticketOn(plan.host)?.operation !== undefined;
    return (hasBegun ? undefined : await refuseUnsuitableJoiners(bootstrapNode, plan, joiners)) ?? bootstrapNode;
}

function toBootstrapNode(
    target: HostView,
    inputs: NodeInputs,
    { host, nodeName, peerAddress, version, keepsRunning }: BootstrapPlan,
    joiners: readonly Joiner[],
): BootstrapNode {
    const kubelets = [{ host, inputs }, ...joiners].filter((node) => node.inputs.role !== "controller");
    const balancer = balancerFor(
        kubelets.map((node) => node.host.arch),
        version,
    );
    return {
        ...machineOn(target, inputs, host),
        nodeName,
        peerAddress,
        version,
        keepsRunning,
        token: ticketOn(host)?.token ?? "",
        wasAlreadyChanged: true,
        held: MARKER_AS_LOCK,
        cluster: {
            config: configForNewCluster(inputs.k0sConfig, balancer),
            helperFacts: { clusterId: NO_CLUSTER_YET },
        },
    };
}

export type BootstrapDryRun =
    Exclude<BootstrapDecision, BootstrapPlan> | (BootstrapPlan & { readonly steps: readonly string[] });

/** What `bootstrap: true` would do in a new stack whose first node has these inputs. Changes nothing. */
export async function dryRunBootstrap(inputs: NodeInputs, others: readonly NodeInputs[]): Promise<BootstrapDryRun> {
    const target = openTarget({ inputs, state: {} });
    const plan = planBootstrap(await survey(target, inputs), inputs);
    if (plan.kind !== "bootstrap") return plan;
    const bootstrapNode = await bootstrapNodeFor(target, inputs, plan, others);
    return isRefusal(bootstrapNode) ? bootstrapNode : { ...plan, steps: bootstrapController.titles(bootstrapNode, {}) };
}
