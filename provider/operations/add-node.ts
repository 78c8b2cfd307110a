import type { HostView } from "../adapters/host";
import { openHost } from "../adapters/ssh/pool";
import type { AddPlan } from "../decide/plans/plan";
import type { Refusal } from "../decide/plans/refusal";
import { resourceId } from "../decide/host/names";
import { unknownTokenWarning } from "../decide/state/unknown-token";
import { defined } from "../basics/defined";
import { RefusedError } from "../basics/errors";
import type { KnownSettings, Origin } from "../model/host";
import { kindOf } from "../model/inputs";
import type { HostOperation } from "../stages/operation";
import { refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { undoJoin } from "../pipelines/undo-join";
import type { FoundOutputs } from "../state/outputs";
import { replan } from "./reconcile/loop";
import type { Plan, Planner, Task } from "./reconcile/task";
import { type AddOnHost, decideAdd, type Knowledge } from "./decide";
import { foundReady } from "./found";
import type { Remembered, Situation } from "./look";
import type { Node } from "./session";
import type { Decided } from "./settled";
import { nodeAndMachine, onHost, operationOf, type LockedSession } from "./under-lock";
import { shareAddress } from "../model/addresses";
import type { Run } from "../run/run";
import { recordResource } from "../stages/membership/record-resource";
import { warnOfMissingDefaults } from "../stages/mke/node-defaults";
import { addNode } from "../pipelines/add-node";
import { documentPath } from "../basics/documents";
import { unsealedWarning } from "../decide/plans/bootstrap";
import type { Prefetch } from "./prefetch";

/** What an add is about, from the program and from state. */
export interface Addition {
    readonly node: Node;
    /** The resource's own token, and what an earlier run, or the first half of a rebuild, noted. */
    readonly mark: { readonly token: string; readonly installedBinary?: boolean; readonly origin?: Origin | undefined };
    readonly knowledge: Knowledge;
    readonly remembered: Remembered;
    /** What an earlier run gave k0s, where the program says something else now: it may be why the join did not end. */
    readonly given?: KnownSettings;
    readonly prefetch?: Prefetch;
    /** It replaces a dead node. */
    readonly isRepair?: boolean;
    /** The error for Pulumi, where it failed after it had begun: the node may be half made. */
    readonly failed: (operation: HostOperation, error: unknown) => unknown;
}

/** A node that is there. */
export interface Added {
    readonly id: string;
    readonly found: FoundOutputs;
}

/** The first plan goes by the host and the cluster alone. The second also uses the record in the lock. */
export function addition(adding: Addition): Task<AddOnHost, Added> & Planner<AddOnHost | Refusal> {
    const { node, knowledge, remembered } = adding;
    return {
        action: "add",
        remembered: { ...remembered, joins: true },
        plan: (session, { situation, record, held }) =>
            decideAdd(session, situation, held === undefined ? knowledge : { ...knowledge, ...defined({ record }) }),
        onPlanned: ({ situation, plan }) => recordAdd(node, situation, plan),
        lockScope: (situation) => nodeAndMachine(situation, {}),
        apply: (decided, locked) => add(adding, decided, locked),
    };
}

/** Records the machine behind a new node, so that deletes leave it alone (safety.md 30) and its clones do not join (safety.md 4). */
export function recordAdd(
    { run, inputs }: Pick<Node, "run" | "inputs">,
    { host }: Situation,
    plan: Plan & Partial<Pick<AddPlan, "steps">>,
): void {
    if (host === undefined) return;
    run.declarations.reached(kindOf(inputs.role), inputs.owner, host.machineId);
    if (plan.steps?.kind === "join") run.inFlight.claimMachine(host);
}

/** Adds the node as part of another change, under that change's lock and on fresh facts. */
export async function addUnder(adding: Addition, locked: LockedSession): Promise<FoundOutputs> {
    return (await add(adding, await replan(addition(adding), locked), locked)).found;
}

/** If an interrupted operation of this resource has left something behind, rolls that back first and plans again. */
export async function add(
    adding: Addition,
    { situation, plan }: Decided<AddOnHost>,
    locked: LockedSession,
): Promise<Added> {
    const { node, mark } = adding;
    const isRepair = adding.isRepair === true;
    let operation = onHost({ ...operationOf(node, locked, situation, mark), isRepair }, locked.session, plan.host);
    // A join compares versions itself, once the host is checked.
    if (plan.undo !== undefined || plan.steps.kind !== "join") await refuseWhileVersionsMove(operation);
    node.progress.begun = true;
    // What an earlier run left on the host is there already, whatever happens now.
    node.progress.hostChanged = plan.resumes !== undefined;
    try {
        plan.notes.forEach((note) => operation.log.line(note));
        const warning = unknownTokenWarning(plan, plan.host, node.run.tokens.all());
        if (warning !== undefined) operation.log.line(warning, "quiet");
        node.progress.origin = mark.origin ?? originOf(plan);
        if (plan.undo === undefined)
            await carryOut(
                { ...operation, prefetched: adding.prefetch?.pathFor(operation) },
                node.run,
                plan,
                adding.given,
            );
        else {
            await undoJoin(operation, plan.undo);
            const afresh = await replan(addition(adding), locked);
            if (afresh.plan.undo !== undefined) throw stillHalfDone(node);
            operation = onHost(
                { ...operationOf(node, locked, afresh.situation, mark), isRepair },
                locked.session,
                afresh.plan.host,
            );
            await carryOut(operation, node.run, afresh.plan);
        }
        const found = await foundReady(operation, node.run);
        await recordResource(operation, found.memberId, node.run.program.lifecycleOf(node.inputs.owner));
        if (node.progress.origin === "adopted") await warnOfMissingDefaults({ ...operation, inputs: node.inputs });
        const unsealed = unsealedWarning(operation.hostFacts);
        if (unsealed !== undefined)
            operation.log.line(`warning: ${unsealed}; see ${documentPath("guides/first-controller.md")}`, "quiet");
        return { id: idOf(operation), found };
    } catch (error) {
        throw adding.failed(operation, error);
    }
}

function originOf({ steps }: AddPlan): Origin {
    return steps.kind === "adopt" || steps.kind === "wait-ready" || steps.kind === "restart" ? "adopted" : "joined";
}

export function idOf({ cluster, nodeName }: HostOperation): string {
    return resourceId(cluster.helperFacts.clusterId, nodeName);
}

function carryOut(operation: HostOperation, run: Run, plan: AddPlan, given?: KnownSettings): Promise<void> {
    return addNode(operation, plan, operation.kind === "controller" ? controllers(operation, run) : [], given);
}

/** Every controller the program can log in to; each tries its way to the new node (safety.md 16). */
export function controllers({ inputs, cluster, clusterFacts }: HostOperation, { silent }: Run): HostView[] {
    const peers = clusterFacts.members.flatMap(({ peerHosts }) => peerHosts);
    const isGone = (host: string): boolean => silent.has(host) && !shareAddress([host], peers);
    const others = inputs.cluster.controllers.filter(
        ({ host }) => host !== inputs.host && host !== cluster.helper.address && !isGone(host),
    );
    return [cluster.helper, ...others.map(({ host, connection }) => openHost(host, connection))];
}

function stillHalfDone({ inputs }: Node): RefusedError {
    return new RefusedError({
        stage: "planning the operation",
        host: inputs.host,
        what: "an interrupted operation could not be rolled back",
        topic: "interrupted-removal",
    });
}
