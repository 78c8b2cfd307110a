import { randomUUID } from "node:crypto";
import { MkeError, RefusedError } from "../../basics/errors";
import { shellWord } from "../../basics/shell";
import { ClusterNotFoundError, NoClusterError } from "../../cluster/no-helper";
import { declaredCluster, inputsRequiringCluster } from "../../decide/plans/bootstrap";
import { withLogins } from "../../inputs/controllers";
import type { Ticket } from "../../model/bootstrap";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import type { Run } from "../../run/run";
import type { HostOperation } from "../../stages/operation";
import { InitFailure, type NodeOutputs, outputsOf } from "../../state/outputs";
import { bootstrapWith } from "../bootstrap/first-controller";
import { outputsOfPartialJoin } from "../found";
import { newNode, type Node } from "../reconcile/session";
import { reportVersion } from "../update/in-rollout";
import { retireOldControllers } from "../upgrade/retire-controllers";
import { idOf, type Joined } from "./join";
import { joinOverlapping } from "./overlap";
import { Prefetch } from "./prefetch";

const REMOVED_FIRST =
    "This run has already removed the resource's previous node, so it stays out of the cluster until it has joined.";

/**
 * Joins the host, or adopts it. A failure after the first change keeps the resource in the state, for the next update
 * to resume.
 */
export async function create(run: Run, given: GivenInputs): Promise<{ id: string; outs: NodeOutputs }> {
    const inputs = run.program.withRoomToReplace(withLogins(given));
    await retireOldControllers(run, inputs);
    const node: NewNode = { ...newNode(run, inputs, {}), isNew: true };
    const { id, found } = await run.inFlight
        .track(node, "add", () => Prefetch.during(node, (prefetch) => add(node, given, prefetch)))
        .catch((error: unknown) => {
            throw error instanceof MkeError && run.turns.hasRemoved(given)
                ? error.withAddedAdvice(REMOVED_FIRST)
                : error;
        });
    return { id, outs: reportVersion(outputsOf(given, found)) };
}

type NewNode = Node & { state: KnownNode };

async function add(node: NewNode, given: GivenInputs, prefetch: Prefetch): Promise<Joined> {
    const { inputs, run } = node;
    // A ticket is the random ID that permits a stack to bootstrap a new cluster once (safety.md 27).
    const ticket = run.program.ticketOf(inputs);
    node.state = (ticket && (await bootstrapWith(ticket, node, prefetch))) ?? { token: randomUUID() };
    run.remember(node.state);
    const failed = (operation: HostOperation, error: unknown): unknown => {
        if (!operation.progress.hostChanged) return error;
        const outs = outputsOf(given, outputsOfPartialJoin(operation));
        return new InitFailure({ id: idOf(operation), inputs: withLogins(given), outs, error });
    };
    return joinOverlapping(node, { failed, prefetch }).catch((error: unknown) => {
        throw ticket === undefined ? error : explainNotBootstrapped(ticket, inputs, error);
    });
}

/** If a node of a component with `bootstrap: true` found no cluster, explains why none was created. */
function explainNotBootstrapped({ urn }: Ticket, inputs: NodeInputs, error: unknown): unknown {
    const declared = declaredCluster(inputs);
    const isMissing =
        error instanceof NoClusterError || (error instanceof ClusterNotFoundError && declared !== undefined);
    if (!isMissing) return error;
    const why = declared ?? "this host holds no bootstrap ticket: a stack creates its cluster only once";
    const removal = declared === undefined ? "" : `remove ${inputsRequiringCluster(inputs).join(" and ")} and `;
    return new RefusedError({
        ...error.details,
        what: `no listed host runs a controller, and ${why}`,
        advice:
            "If the cluster runs on other hosts, add one of them to `cluster.controllers`. If it is lost, restore a backup. " +
            `To create a new, empty cluster in a stack that has no nodes, ${removal}run \`pulumi up --replace ${shellWord(urn)}\`.`,
        topic: "bootstrap-spent",
    });
}
