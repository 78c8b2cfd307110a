import { unchanged } from "../../basics/errors";
import { defined } from "../../basics/defined";
import { firstLine } from "../../basics/text";
import type { HostFacts } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { removeUnreachableCommand } from "../../model/intent";
import { upgradeTarget } from "../../model/upgrade";
import { nodeNameOf, peerAddressOf } from "../host/names";
import { blockForPendingJoins } from "../plans/pending-joins";
import type { RemovePlan } from "../plans/plan";
import { planRollback, type Rollback } from "../plans/plan-rollback";
import { hasScheduledWork, planTurn, type TurnPlan } from "../plans/plan-turn";
import type { Succession } from "../plans/predecessors";
import { planRebuild } from "../plans/rebuild";
import { isRefusal, type Refusal, refuse } from "../plans/refusal";
import { repairFor } from "../plans/repair";
import type { Repair } from "../plans/repair-plan";
import { disrupts, withoutRepairs } from "../plans/sequence";
import type { RolloutSituation } from "../plans/turn-blockers";
import { LIVENESS_RECHECK_SECONDS } from "../state/alive";
import { departingControllers, exemptDeparting } from "../state/departing";
import { isOtherMachine } from "../state/identity";
import { mayReclaim } from "../state/moved-node";
import { refuseWithoutHost } from "./add";
import { type Changes, changesOf, type Edit } from "./changes";
import { type Facts, forMatrix, guarded, hasBegun, type Plan, withoutDead } from "./facts";
import { type Removal, unlessHelper } from "./remove";

export interface NodeUpdate extends TurnPlan {
    readonly repair: Repair;
    readonly changes: Changes;
    /** Set if the program has reverted an unfinished upgrade. */
    readonly rollback?: Rollback | undefined;
    /** The update is blocked only until another controller has joined. */
    readonly awaitsJoin?: true;
}

/** An update finishes an interrupted join, repairs and changes the node in place, or rebuilds it. */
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
    const isRedirected = inputs.role === "worker" && !run.mayStrandWorkers;
    const departing = isRedirected ? departingControllers(cluster, inputs.owner, run.departures) : [];
    const addresses = departing.flatMap(({ peerAddress }) => peerAddress ?? []);
    return (
        host &&
        repairFor({
            ...inputs,
            ...facts,
            apiAccess: api.apiAccess,
            host,
            mayReclaim: mayReclaim(facts),
            departing: addresses,
        })
    );
}

/**
 * Plans an update, for `up`, `inspect` and the live preview. Without `edit`, the inputs count as unchanged.
 * `succession` identifies the old nodes that this run replaces or drops. If it is given, a controller first removes any
 * of them that are dead and would block its restart or rejoin (safety.md 25).
 */
export function decideUpdate(facts: Facts, edit?: Edit, succession?: Succession): UpdatePlan | Refusal {
    const decide = (assumed: Facts): UpdatePlan | Refusal => decideOnNode(assumed, edit);
    if (succession === undefined || facts.inputs.role === "worker" || facts.host === undefined) return decide(facts);
    // A controller restarts or rejoins only while all other members are healthy.
    const plan = withoutDead(facts, succession, decide, (one) => {
        if (one.kind !== "repair") return true;
        return (
            one.blockers.length === 0 && (hasScheduledWork(one) || disrupts(withoutRepairs(one.sequence), "restart"))
        );
    });
    if (plan.kind !== "repair" || !plan.isVoluntary || plan.blockers.length > 0) return plan;
    if (!disrupts(plan.sequence, "restart")) return plan;
    const what = blockForPendingJoins(facts, plan);
    return what === undefined
        ? plan
        : { ...plan, blockers: [{ what, transient: false }], awaitsJoin: true, removeFirst: [] };
}

function decideOnNode(facts: Facts, edit?: Edit): UpdatePlan | Refusal {
    return guarded<UpdatePlan>(facts, ({ host, inputs, requested, run }) => {
        if (facts.otherHostKey === true) return refuseOtherHostKey(facts);
        const repair = decideRepair(facts);
        if (repair === undefined || host === undefined) return refuseRepair(facts, unreachableDrift(facts));
        const { drift, action, shouldRecheck, recheckSeconds } = repair;
        const wait = { shouldRecheck, ...defined({ recheckSeconds }) };
        if (action === "fail") return refuseRepair(facts, repair);
        if (action === "finish") return { kind: "finish", drift, ...wait };
        if (action === "rebuild") {
            const removal = decideRebuild(facts);
            if (removal.kind === "leave-alone")
                return refuse(`it cannot be rebuilt: ${removal.why}`, [], "other-owner");
            return isRefusal(removal) ? { ...removal, ...wait } : { kind: "rebuild", removal, drift, ...wait };
        }
        const changes = changesOf(inputs, host, edit);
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
            stoppedAt: run.stoppedAt,
            declared: run.departures.declared,
            departing: departingNodes(facts),
        });
        // A rollback does not wait for k0s to start, because a k0s that keeps failing looks like one that is starting.
        return "kind" in rolloutPlan
            ? rolloutPlan
            : { kind: "repair", ...update, ...rolloutPlan, drift, ...(rollback ? { shouldRecheck: false } : wait) };
    });
}

/**
 * The nodes that the program has dropped or replaced. A node is not included merely because its removal is in progress:
 * it must still count against `maxUnavailable`.
 */
export function departingNodes({ run, inputs, cluster }: Facts): RolloutSituation["departing"] {
    const self = { kind: kindOf(inputs.role), owner: inputs.owner };
    // Replaced workers must be listed explicitly. A controller's EtcdMember is annotated with its `host` input, which
    // reveals a replacement, but a worker's Node is not.
    const replaced = { nodeNames: run.replacedWorkers, memberIds: [] };
    return exemptDeparting(replaced, self, { ...run.departures, inFlight: [] }, cluster);
}

/**
 * Plans the first half of a rebuild: removing the node from the cluster, so that its host can rejoin (safety.md 12).
 */
export function decideRebuild(facts: Facts): Removal {
    return guarded(facts, ({ host, inputs, state }) => {
        if (host === undefined) return refuseWithoutHost(facts);
        // A new machine may have another name and another address than the old one.
        const found = peerAddressOf(host, inputs);
        const newIdentity = {
            nodeName: nodeNameOf(host, inputs),
            peerAddress: found.ok ? found.address : host.address,
        };
        return unlessHelper(
            facts,
            planRebuild({ ...forMatrix(facts), host }, isOtherMachine(host, state) ? newIdentity : facts),
        );
    });
}

/** The node name to lock while a rebuilt node rejoins. A worker's new machine may have a different name. */
export function nameAfterRebuild({ host, inputs, state, nodeName }: Facts): string {
    const isNewWorker = host !== undefined && inputs.role === "worker" && isOtherMachine(host, state);
    return isNewWorker ? nodeNameOf(host, inputs) : nodeName;
}

type Drift = Pick<Repair, "drift" | "shouldRecheck"> & Partial<Repair>;

function unreachableDrift({ inputs, unreachable = "the host is unreachable", loginRejected }: Facts): Drift {
    const advice =
        "If the machine is gone for good, give this resource the address of a new machine, or delete it from the program; then " +
        `run \`${removeUnreachableCommand([inputs.host])}\`.`;
    return { drift: [unreachable], shouldRecheck: false, ...(loginRejected !== true && { advice }) };
}

function refuseRepair(facts: Facts, { drift, topic, advice = "", shouldRecheck, recheckSeconds }: Drift): Refusal {
    return {
        ...refuse(drift.join("; "), [], topic, shouldRecheck),
        stage: "repairing",
        advice: `This is not repaired automatically. ${unchanged(hasBegun(facts)).effect} ${advice}`.trimEnd(),
        statesEffect: true,
        isDefinitive: true,
        ...defined({ recheckSeconds }),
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
            firstLine(facts.unreachable ?? ""),
        ]),
        stage: "repairing",
        advice:
            "If the machine has a new key, or was replaced, set `connection.hostKey` of this resource to that key (on the host: " +
            "`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`) and run `pulumi up` again. If the old node is still running and should be removed, change " +
            `\`triggers\`. Otherwise find out which machine responds at this address. ${unchanged(hasBegun(facts)).effect}`,
        statesEffect: true,
        ...(isKeyConfigured
            ? { isDefinitive: true }
            : { shouldRecheck: true, recheckSeconds: LIVENESS_RECHECK_SECONDS, topic: "living-node" }),
    };
}
