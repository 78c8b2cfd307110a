/**
 * Creates ("bootstraps") a new cluster on its first controller.
 *
 * A stack may do this only once. Otherwise, replacing the first controller could create a second cluster. The
 * permission is a "ticket": the random ID of the stack's Bootstrap resource. When that resource is created,
 * `issueTicket` writes the ID to one host, as `token` in the marker. The controller on that host creates the cluster,
 * and all other controllers join it.
 */
import type { HostView } from "../../adapters/host";
import { configForNewCluster } from "../../adapters/k0s/config";
import { recover } from "../../basics/errors";
import { selectNodeLocalBalancer } from "../../decide/host/architecture";
import {
    type BootstrapDecision,
    type BootstrapPlan,
    planBootstrap,
    refuseBootstrap,
} from "../../decide/join/bootstrap";
import { isRefusal, type Refusal, toRefusedError } from "../../decide/plans/refusal";
import { NO_CLUSTER_YET, NO_TICKET, type BootstrapTicket, findTicketMarker } from "../../model/membership/bootstrap";
import type { NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { bootstrapController } from "../../pipelines/bootstrap-controller";
import { waitForCloudInit } from "../../stages/checks/new-host";
import type { BootstrapNode } from "../../stages/service/first-controller";
import type { Prefetch } from "../create/prefetch";
import { validDependentInputs } from "../reconcile/dependents";
import type { ManagedNode } from "../reconcile/session";
import { hostContextOf, openTarget, probeTarget } from "../reconcile/target";
import { MARKER_ONLY_LOCK } from "../../lock/no-lock";
import { refuseIfClusterDropped } from "./dropped-cluster";
import { type Joiner, probeJoiners, refuseUnsuitableJoiners } from "./joiners";
import { surveyForCluster, surveyOpenerOf } from "./survey";
import { rollBackBootstrap } from "./ticket";

/**
 * Creates the cluster if the node's host holds this ticket, and returns the node's initial state. The caller then
 * finishes the setup as if it were resuming an interrupted join. Returns undefined if the node must join an existing
 * cluster instead.
 */
export async function bootstrapIfTicketMatches(
    ticket: BootstrapTicket,
    node: ManagedNode,
    prefetch: Prefetch,
): Promise<KnownNode | undefined> {
    const attempt = (): Promise<KnownNode | undefined> => attemptBootstrap(ticket, node, prefetch);
    // If the host changed after it was probed, nothing has been installed yet, so plan once more.
    return recover(attempt(), ["host-changed"], attempt);
}

async function attemptBootstrap(
    ticket: BootstrapTicket,
    node: ManagedNode,
    prefetch: Prefetch,
): Promise<KnownNode | undefined> {
    // `NO_TICKET`: a cluster already existed when the Bootstrap resource was created.
    if (ticket.id === NO_TICKET) return undefined;
    const { inputs, run } = node;
    const target = openTarget(node);
    const hostFacts = await probeTarget(target, node);
    if (findTicketMarker(hostFacts)?.token !== ticket.id) return undefined;
    if (hostFacts.runsCloudInit === true) await waitForCloudInit(hostContextOf(target, inputs, hostFacts));

    const listedHosts = [inputs.host, ...inputs.cluster.controllers.map((controller) => controller.host)];
    // Looks for an existing cluster on this host, on the listed controllers and at the external API address.
    const probeAndPlan = async (): Promise<BootstrapDecision> => {
        const plan = planBootstrap(
            await surveyForCluster(target, inputs, await surveyOpenerOf(run, inputs)),
            inputs,
            run.controllers.findClusterId(listedHosts),
        );
        if (plan.kind !== "bootstrap") return plan;
        return refuseConcurrentBootstrap(plan, ticket) ?? (await refuseIfClusterDropped(run, inputs)) ?? plan;
    };
    const plan = await probeAndPlan();
    // `begun: true` keeps the error from claiming that nothing has changed. The ticket is already on the host.
    if (isRefusal(plan)) throw toRefusedError({ ...plan, begun: true }, inputs.host);
    if (plan.kind === "exists") {
        // A cluster exists after all. Undo the unfinished bootstrap, so that the node can join that cluster.
        await rollBackBootstrap(target, inputs, hostFacts);
        return undefined;
    }
    const bootstrapNode = await prepareBootstrapNode(
        target,
        inputs,
        plan,
        // The "dependents" are the nodes that wait for this controller, and will join the new cluster.
        validDependentInputs(run.dependents.listWaitingFor(inputs.owner), inputs),
    );
    if (isRefusal(bootstrapNode)) throw toRefusedError({ ...bootstrapNode, begun: true }, inputs.host);
    const confirmNoCluster = async (): Promise<void> => {
        const latestPlan = await probeAndPlan();
        if (latestPlan.kind === "bootstrap") return;
        const refusal = isRefusal(latestPlan) ? latestPlan : refuseBootstrap([latestPlan.why]);
        throw toRefusedError({ ...refusal, begun: true }, inputs.host);
    };
    // Once k0s has started, its binary is copied to the dependents' hosts ahead of their joins.
    const binary = {
        host: bootstrapNode.target,
        pathOf: () => bootstrapNode.inputs.k0s.installPath,
        version: plan.version,
        arch: hostFacts.arch,
    };
    await bootstrapController(bootstrapNode, { confirmNoCluster, onStarted: () => prefetch.copyToDependents(binary) });
    return { token: ticket.id, installedBinary: bootstrapNode.progress.installedBinary };
}

/**
 * Refuses if another host holds a ticket, or this host's ticket was overwritten. `issueTicket` removed all older
 * tickets, so any other ticket must come from a concurrent run: a stack of the same name in another Pulumi backend.
 */
function refuseConcurrentBootstrap(
    { host, staleTicketHosts }: BootstrapPlan,
    { id }: BootstrapTicket,
): Refusal | undefined {
    const contestedHosts = [...staleTicketHosts];
    if (findTicketMarker(host)?.token !== id) contestedHosts.push(host);
    if (contestedHosts.length === 0) return undefined;
    return refuseBootstrap(contestedHosts.map(({ address }) => `${address}: another run has begun a bootstrap on it`));
}

/**
 * Builds the context for bootstrapping the first controller. Refuses if any of the other nodes (the "joiners") could
 * not join the new cluster. An interrupted bootstrap must be finished, so it is resumed without that check.
 */
async function prepareBootstrapNode(
    target: HostView,
    inputs: NodeInputs,
    plan: BootstrapPlan,
    otherNodeInputs: readonly NodeInputs[],
): Promise<BootstrapNode | Refusal> {
    const joiners = await probeJoiners(otherNodeInputs, plan.version);
    const bootstrapNode = toBootstrapNode(target, inputs, plan, joiners);
    const hasBegun = findTicketMarker(plan.host)?.operation !== undefined;
    if (hasBegun) return bootstrapNode;
    const refusal = await refuseUnsuitableJoiners(bootstrapNode, plan, joiners);
    return refusal ?? bootstrapNode;
}

function toBootstrapNode(
    target: HostView,
    inputs: NodeInputs,
    { host, nodeName, peerAddress, version, isAlreadyRunning }: BootstrapPlan,
    joiners: readonly Joiner[],
): BootstrapNode {
    const nodesWithKubelet = [{ host, inputs }, ...joiners].filter((node) => node.inputs.role !== "controller");
    const balancer = selectNodeLocalBalancer(
        nodesWithKubelet.map((node) => node.host.arch),
        version,
    );
    return {
        ...hostContextOf(target, inputs, host),
        nodeName,
        peerAddress,
        version,
        isAlreadyRunning,
        token: findTicketMarker(host)?.token ?? "",
        wasAlreadyChanged: true,
        // A real lock is a Kubernetes Lease, and there is no cluster to store a Lease yet.
        heldLock: MARKER_ONLY_LOCK,
        cluster: {
            config: configForNewCluster(inputs.k0sConfig, balancer),
            helperControllerFacts: { clusterId: NO_CLUSTER_YET },
        },
    };
}

export type BootstrapDryRun =
    Exclude<BootstrapDecision, BootstrapPlan> | (BootstrapPlan & { readonly steps: readonly string[] });

/** What `bootstrap: true` would do in a new stack whose first node has these inputs. Changes nothing. */
export async function dryRunBootstrap(
    inputs: NodeInputs,
    otherNodeInputs: readonly NodeInputs[],
): Promise<BootstrapDryRun> {
    const target = openTarget({ inputs, state: {} });
    const plan = planBootstrap(await surveyForCluster(target, inputs), inputs);
    if (plan.kind !== "bootstrap") return plan;
    const bootstrapNode = await prepareBootstrapNode(target, inputs, plan, otherNodeInputs);
    return isRefusal(bootstrapNode) ? bootstrapNode : { ...plan, steps: bootstrapController.titles(bootstrapNode, {}) };
}
