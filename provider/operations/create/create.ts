import { randomUUID } from "node:crypto";
import { isFailure, NO_CLUSTER, RefusedError } from "../../basics/errors";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { describeDeclaredCluster, inputsRequiringCluster } from "../../decide/join/bootstrap";
import { expandControllers } from "../../inputs/controllers";
import { withUnlimitedDials } from "../../inputs/machine-defaults";
import type { BootstrapTicket } from "../../model/membership/bootstrap";
import { SAVE_SURVIVOR_ADVICE } from "../../model/membership/start-advice";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { withSurgeLimit } from "../../run/current-settings";
import { resourceKeyOf } from "../../run/program";
import type { Run } from "../../run/run";
import type { HostOperation } from "../../stages/operation";
import { InitFailure, type NodeOutputs, buildNodeOutputs, readNodeOutputs } from "../../state/outputs";
import { bootstrapIfTicketMatches } from "../bootstrap/first-controller";
import { recordAsStored } from "../inventory/join-evidence";
import { outputsOfPartialJoin } from "../observed-outputs";
import { newNode, type ManagedNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { reportVersionMismatch } from "../update/rolling-update";
import { retireOldControllers } from "../upgrade/retire-controllers";
import { withoutRollout } from "../upgrade/target-version";
import { resourceIdOf, type JoinResult } from "./join";
import { joinWithOverlap } from "./overlapping-join";
import { Prefetch } from "./prefetch";
import { deferUnappliedInputs } from "./unapplied-inputs";

const ALREADY_REMOVED_ADVICE =
    "This run has already removed the resource's previous node, so it stays out of the cluster until it has joined.";

/**
 * Implements Pulumi's `create` for a node. Joins the host to the cluster, bootstraps a new cluster on it, or adopts the
 * node that it already runs. If the operation fails after changing the host, the resource stays in the state, so that
 * the next update resumes the join.
 */
export async function create(
    run: Run,
    checkedInputs: StoredInputs,
    pendingToken?: string,
): Promise<{ id: string; outs: NodeOutputs }> {
    // In a replacement, new controllers join before old ones leave, so raise the default `cluster.maxControllers`.
    const surgeInputs = withSurgeLimit(run.program, expandControllers(checkedInputs));
    const inputs = run.awaitedMachines.has(resourceKeyOf(surgeInputs)) ? withUnlimitedDials(surgeInputs) : surgeInputs;
    // A worker must not be newer than any API server, so replaced controllers of an older version leave first.
    await retireOldControllers(run, surgeInputs);
    const node: NewNode = { ...newNode(run, inputs, {}), isNew: true };
    // `track` makes this operation visible to the run's other operations. `Prefetch` saves time by copying the k0s
    // binary and image bundles to hosts before their joins take the lock.
    const { id, outputs, unapplied } = await run.inFlight
        .track(node, "add", () =>
            Prefetch.runWithCleanup(node, (prefetch) =>
                bootstrapOrJoin(node, checkedInputs, { prefetch, pendingToken }),
            ),
        )
        .catch(async (error: unknown) => {
            if (error instanceof InitFailure) await recordAsStored(run, inputs, readNodeOutputs(error.properties));
            // If this create is the second half of a delete-before-replace, tell the user that the old node is gone.
            throw isFailure(error) && run.replacementTurns.hasRemoved(checkedInputs)
                ? error.withAddedAdvice(ALREADY_REMOVED_ADVICE)
                : error;
        });
    const built = buildNodeOutputs(checkedInputs, outputs);
    const outs = reportVersionMismatch(outputs.origin === "adopted" ? await withoutRollout(run, built) : built);
    return { id, outs: unapplied ? deferUnappliedInputs(outs, unapplied, logOf(inputs)) : outs };
}

type NewNode = ManagedNode & { state: KnownNode };

async function bootstrapOrJoin(
    node: NewNode,
    checkedInputs: StoredInputs,
    { prefetch, pendingToken }: { readonly prefetch: Prefetch; readonly pendingToken: string | undefined },
): Promise<JoinResult> {
    const { inputs, run } = node;
    // A ticket is the random ID that permits a stack to bootstrap a new cluster once (safety.md 27). It is written to
    // one host in advance, and only that host bootstraps.
    const ticket = run.program.ticketOf(inputs);
    const bootstrappedState = ticket && (await bootstrapIfTicketMatches(ticket, node, prefetch));
    // Any other node starts with only a new `token`, the random ID that marks the node as owned by this resource.
    node.state = bootstrappedState ?? { token: pendingToken ?? randomUUID() };
    // Let the run's other operations recognise the token.
    run.remember(node.state);
    const wrapError = (operation: HostOperation, error: unknown): unknown => {
        if (!operation.progress.hostChanged) return error;
        const outs = buildNodeOutputs(checkedInputs, outputsOfPartialJoin(operation));
        // An InitFailure makes Pulumi keep the partly created resource in the state.
        return new InitFailure({ id: resourceIdOf(operation), inputs: expandControllers(checkedInputs), outs, error });
    };
    // The join also finishes setting up a node that has just bootstrapped. Joins may overlap: the next controller can
    // start joining while this controller waits for its Node to become Ready.
    const hasPendingToken = node.state.token === pendingToken;
    return joinWithOverlap(node, { wrapError, prefetch, hasPendingToken }).catch((error: unknown) => {
        throw ticket === undefined ? error : explainNotBootstrapped(ticket, inputs, error);
    });
}

/** If a node of a component with `bootstrap: true` found no cluster, explains why none was created. */
function explainNotBootstrapped({ urn }: BootstrapTicket, inputs: NodeInputs, error: unknown): unknown {
    const existingClusterReason = describeDeclaredCluster(inputs);
    const isClusterMissing = isFailure(error, NO_CLUSTER, "cluster-gone");
    if (!isClusterMissing) return error;
    const reason =
        existingClusterReason ?? "this host holds no bootstrap ticket: a stack creates its cluster only once";
    const removeInputsAdvice =
        existingClusterReason === undefined ? "" : `remove ${inputsRequiringCluster(inputs).join(" and ")} and `;
    return new RefusedError({
        ...error.details,
        what: `no listed host runs a controller, and ${reason}`,
        advice: [
            "If the cluster runs on other hosts, add one of them to `cluster.controllers`.",
            SAVE_SURVIVOR_ADVICE,
            "If the cluster is lost, restore a backup.",
            `To create a new, empty cluster in a stack that has no nodes, ${removeInputsAdvice}run \`pulumi up --replace ${shellQuoteIfNeeded(urn)}\`.`,
        ],
        topic: "bootstrap-spent",
    });
}
