import { nothingChangedNote } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { firstLine } from "../../basics/text";
import type { HostFacts } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { removeUnreachableCommand } from "../../model/intent";
import { upgradeTarget } from "../../model/upgrade";
import { nodeNameOf, selectPeerAddress } from "../host/names";
import { findPendingJoinBlocker } from "../plans/pending-joins";
import type { RemovePlan } from "../plans/plan";
import { planRollback, type Rollback } from "../plans/plan-rollback";
import { hasScheduledWork, planTurn, type TurnPlan } from "../plans/plan-turn";
import type { ReplacementContext } from "../plans/predecessors";
import { planRebuild } from "../plans/rebuild";
import { isRefusal, type Refusal, refuse } from "../plans/refusal";
import { planNodeRepair } from "../plans/repair";
import type { Repair } from "../plans/repair-plan";
import { causesDisruption, withoutRepairs } from "../plans/change-sequence";
import type { RolloutSituation } from "../plans/turn-blockers";
import { LIVENESS_RECHECK_SECONDS } from "../state/liveness";
import { departingControllers, exemptDeparting } from "../state/departing-nodes";
import { isOtherMachine } from "../state/identity";
import { mayReclaim } from "../state/moved-node";
import { refuseUnreachableHost } from "./add";
import { type Changes, computeChanges, type InputChanges } from "./changes";
import {
    type Facts,
    toMatrixSituation,
    decideWithGuards,
    hasPartialChanges,
    type Plan,
    decideWithoutDeadNodes,
} from "./facts";
import { type RemovalDecision, refuseIfRemovingHelper } from "./remove";

/**
 * An in-place update. `TurnPlan` describes the node's part (its "turn") in a rolling restart, upgrade or maintenance.
 */
export interface NodeUpdate extends TurnPlan {
    readonly repair: Repair;
    readonly changes: Changes;
    /** Set if the program has reverted an unfinished upgrade. */
    readonly rollback?: Rollback | undefined;
    /** The update is blocked only until another controller has joined. */
    readonly awaitsJoin?: true;
}

/**
 * An update finishes an interrupted join, repairs and changes the node in place, or rebuilds (removes and rejoins) it.
 */
export type UpdatePlan = Plan &
    Pick<Repair, "drift"> &
    (
        | { readonly kind: "finish" }
        | (NodeUpdate & { readonly kind: "repair"; readonly host: HostFacts })
        | { readonly kind: "rebuild"; readonly removal: RemovePlan }
    );

/** How the node differs from a healthy one, and what an update does about it. Undefined if the host is unreachable. */
export function decideRepair(facts: Facts): Repair | undefined {
    const { host, cluster, inputs, api, run } = facts;
    // A worker that uses a departing controller as its API server must be pointed at another controller.
    const shouldRedirect = inputs.role === "worker" && !run.mayStrandWorkers;
    const departing = shouldRedirect ? departingControllers(cluster, inputs.owner, run.departures) : [];
    const addresses = departing.flatMap(({ peerAddress }) => peerAddress ?? []);
    return (
        host &&
        planNodeRepair({
            ...inputs,
            ...facts,
            apiAccess: api.apiAccess,
            host,
            mayReclaim: mayReclaim(facts),
            departingAddresses: addresses,
        })
    );
}

/**
 * Plans an update, for `up`, `inspect` and the live preview. Without `edit`, the inputs count as unchanged.
 * `replacement` identifies the old nodes that this run replaces or drops. If it is given, a controller first removes
 * any of them that are dead and would block its restart or rejoin (safety.md 25).
 */
export function decideUpdate(
    facts: Facts,
    edit?: InputChanges,
    replacement?: ReplacementContext,
): UpdatePlan | Refusal {
    const decide = (assumedFacts: Facts): UpdatePlan | Refusal => decideNodeUpdate(assumedFacts, edit);
    if (replacement === undefined || facts.inputs.role === "worker" || facts.host === undefined) return decide(facts);
    // A controller restarts or rejoins only while all other members are healthy.
    const plan = decideWithoutDeadNodes(facts, replacement, decide, (candidate) => {
        if (candidate.kind !== "repair") return true;
        return (
            candidate.blockers.length === 0 &&
            (hasScheduledWork(candidate) || causesDisruption(withoutRepairs(candidate.sequence), "restart"))
        );
    });
    // A voluntary restart, one that the program asks for rather than a repair, may have to wait for controllers to
    // join.
    if (plan.kind !== "repair" || !plan.isVoluntary || plan.blockers.length > 0) return plan;
    if (!causesDisruption(plan.sequence, "restart")) return plan;
    const what = findPendingJoinBlocker(facts, plan);
    return what === undefined
        ? plan
        : { ...plan, blockers: [{ what, transient: false }], awaitsJoin: true, removeFirst: [] };
}

function decideNodeUpdate(facts: Facts, edit?: InputChanges): UpdatePlan | Refusal {
    return decideWithGuards<UpdatePlan>(facts, ({ host, inputs, requested, run }) => {
        if (facts.otherHostKey === true) return refuseOtherHostKey(facts);
        const repair = decideRepair(facts);
        if (repair === undefined || host === undefined) return refuseRepair(facts, unreachableDrift(facts));
        const { drift, action, shouldRecheck, recheckSeconds } = repair;
        const recheck = { shouldRecheck, ...omitUndefined({ recheckSeconds }) };
        if (action === "fail") return refuseRepair(facts, repair);
        if (action === "finish") return { kind: "finish", drift, ...recheck };
        if (action === "rebuild") {
            const removal = decideRebuild(facts);
            if (removal.kind === "leave-alone")
                return refuse(`it cannot be rebuilt: ${removal.why}`, [], "other-owner");
            return isRefusal(removal) ? { ...removal, ...recheck } : { kind: "rebuild", removal, drift, ...recheck };
        }
        const changes = computeChanges(inputs, host, edit);
        const rollback = planRollback(host, requested);
        if (rollback?.kind === "refuse") return rollback;
        const { postponed = [] } = edit ?? {};
        const update = { host, repair, changes, rollback };
        const rolloutPlan = planTurn({
            ...facts,
            ...update,
            inputs: requested,
            previous: changes.previous,
            target: postponed.includes("upgrade") ? undefined : upgradeTarget(requested),
            postponesMaintenance: postponed.includes("maintenance"),
            inProgress: run.inProgress,
            stoppedAt: run.rolloutFailedNode,
            declared: run.departures.declaredNodes,
            departing: departingNodes(facts),
        });
        // A rollback does not wait for k0s to start, because a k0s that keeps failing looks like one that is starting.
        return "kind" in rolloutPlan
            ? rolloutPlan
            : { kind: "repair", ...update, ...rolloutPlan, drift, ...(rollback ? { shouldRecheck: false } : recheck) };
    });
}

/**
 * The nodes that the program has dropped or replaced. A node is not included merely because its removal is in progress:
 * it must still count against `maxUnavailable`.
 */
export function departingNodes({ run, inputs, cluster }: Facts): RolloutSituation["departing"] {
    const resource = { kind: nodeKindOf(inputs.role), owner: inputs.owner };
    // Replaced workers must be listed explicitly. A controller's EtcdMember is annotated with its `host` input, which
    // reveals a replacement, but a worker's Node is not.
    const replaced = { nodeNames: run.replacedWorkers, memberIds: [] };
    return exemptDeparting(replaced, resource, { ...run.departures, inFlightNodeNames: [] }, cluster);
}

/**
 * Plans the first half of a rebuild: removing the node from the cluster, so that its host can rejoin (safety.md 12).
 */
export function decideRebuild(facts: Facts): RemovalDecision {
    return decideWithGuards(facts, ({ host, inputs, state }) => {
        if (host === undefined) return refuseUnreachableHost(facts);
        // A new machine may have another name and another address than the old one.
        const peerLookup = selectPeerAddress(host, inputs);
        const newIdentity = {
            nodeName: nodeNameOf(host, inputs),
            peerAddress: peerLookup.ok ? peerLookup.address : host.address,
        };
        return refuseIfRemovingHelper(
            facts,
            planRebuild({ ...toMatrixSituation(facts), host }, isOtherMachine(host, state) ? newIdentity : facts),
        );
    });
}

/** The node name to lock while a rebuilt node rejoins. A worker's new machine may have a different name. */
export function nameAfterRebuild({ host, inputs, state, nodeName }: Facts): string {
    const isNewWorker = host !== undefined && inputs.role === "worker" && isOtherMachine(host, state);
    return isNewWorker ? nodeNameOf(host, inputs) : nodeName;
}

type Drift = Pick<Repair, "drift" | "shouldRecheck"> & Partial<Repair>;

function unreachableDrift({ inputs, unreachableReason = "the host is unreachable", loginRejected }: Facts): Drift {
    const advice =
        "If the machine is gone for good, give this resource the address of a new machine, or delete it from the program; then " +
        `run \`${removeUnreachableCommand([inputs.host])}\`.`;
    return { drift: [unreachableReason], shouldRecheck: false, ...(loginRejected !== true && { advice }) };
}

function refuseRepair(facts: Facts, { drift, topic, advice = "", shouldRecheck, recheckSeconds }: Drift): Refusal {
    return {
        ...refuse(drift.join("; "), [], topic, shouldRecheck),
        stage: "repairing",
        advice: `This is not repaired automatically. ${nothingChangedNote(hasPartialChanges(facts)).effect} ${advice}`.trimEnd(),
        adviceStatesEffect: true,
        isDefinitive: true,
        ...omitUndefined({ recheckSeconds }),
    };
}

/**
 * Refuses a changed SSH host key. `connection.hostKey` is enforced until the user changes it. A key that is pinned only
 * in the state is enforced while its node is alive, so that case is rechecked.
 */
function refuseOtherHostKey(facts: Facts): Refusal {
    const { hostKey, openSsh } = facts.inputs.connection;
    const isKeyConfigured = hostKey !== undefined;
    // With openSsh the expected key may come from known_hosts, which also applies to a dead node.
    const aliveClause = isKeyConfigured || Boolean(openSsh) ? "" : ", and the node in the state is alive";
    return {
        ...refuse(`the host shows a different SSH host key than expected${aliveClause}`, [
            firstLine(facts.unreachableReason ?? ""),
        ]),
        stage: "repairing",
        advice:
            "If the machine has a new key, or was replaced, set `connection.hostKey` of this resource to that key (on the host: " +
            "`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`) and run `pulumi up` again. If the old node is still running and should be removed, change " +
            `\`triggers\`. Otherwise find out which machine responds at this address. ${nothingChangedNote(hasPartialChanges(facts)).effect}`,
        adviceStatesEffect: true,
        ...(isKeyConfigured
            ? { isDefinitive: true }
            : { shouldRecheck: true, recheckSeconds: LIVENESS_RECHECK_SECONDS, topic: "living-node" }),
    };
}
