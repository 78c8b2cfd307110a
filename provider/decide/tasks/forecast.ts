import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, HostMarker } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../host/names";
import { type InitialCheckFacts, refuseVersionConflicts } from "../plans/initial-checks";
import { hasScheduledWork } from "../plans/plan-turn";
import type { ReplacementContext } from "../plans/predecessors";
import { isRefusal, type Refusal } from "../plans/refusal";
import type { Repair } from "../plans/repair-plan";
import { causesDisruption } from "../plans/change-sequence";
import { markerOf, identifyHostCluster } from "../state/identity";
import { refuseRestartIfRenamed } from "../state/renamed-host";
import { hasK0sData, isNodeOf, k0sUnitOf } from "../state/scenario";
import { type AddPlanWithHost, decideAdd, decideAddReplacingDead, isJoin } from "./add";
import type { InputChanges } from "./changes";
import type { Facts } from "./facts";
import { decideDelete, type DestroyClusterPlan, type RemovalDecision } from "./remove";
import { decideRepair, decideUpdate, type UpdatePlan } from "./update";

/** The plans that a create, an update and a delete would each produce for the host in its current state. */
export interface Forecast {
    /** For a resource that is not in the state yet. */
    readonly create: AddPlanWithHost | Refusal;
    /** For the resource that owns the node, or would own it after adoption. Undefined if there is no node. */
    readonly asOwner: OwnerForecast | undefined;
    /** The facts may be transient, so the caller should probe again before it reports the plans. */
    readonly shouldRecheck: boolean;
}

interface OwnerForecast {
    /** The owning resource, from the host's marker file or the state. Undefined if the node is not adopted yet. */
    readonly owner: string | undefined;
    readonly facts: Facts;
    readonly repair: Repair | undefined;
    readonly update: UpdatePlan | AddPlanWithHost | Refusal;
    readonly remove: RemovalDecision | DestroyClusterPlan;
}

interface ForecastResource {
    /** The resource is in the Pulumi state. */
    readonly isStored: boolean;
    /** The ownership token that a new resource would write to the node. */
    readonly token: string;
    readonly edit: InputChanges | undefined;
    /**
     * Identifies the nodes that the program has dropped or replaced. If it is absent, no dead node is removed first.
     */
    readonly replacement?: ReplacementContext | undefined;
}

export function forecastOperations(current: Facts, { isStored, token, edit, replacement }: ForecastResource): Forecast {
    const planAddition = (facts: Facts): AddPlanWithHost | Refusal =>
        replacement ? decideAddReplacingDead(facts, replacement) : decideAdd(facts);
    const create = planAddition({ ...current, state: { token }, isNew: true });
    const ownerView = isStored ? { facts: current, owner: current.inputs.owner } : factsAsSeenByOwner(current, token);
    if (ownerView === undefined) return { create, asOwner: undefined, shouldRecheck: create.shouldRecheck };
    const { facts } = ownerView;
    const update = facts.state.status === "joining" ? planAddition(facts) : decideUpdate(facts, edit, replacement);
    return {
        create,
        asOwner: { ...ownerView, update, repair: decideRepair(facts), remove: decideDelete(facts) },
        shouldRecheck: update.shouldRecheck,
    };
}

/**
 * Returns the facts as the node's owning resource would see them. There is no Pulumi state here, so the owner comes
 * from the host's marker file. A node without a marker file is treated as if it had been adopted.
 */
function factsAsSeenByOwner(facts: Facts, token: string): Pick<OwnerForecast, "facts" | "owner"> | undefined {
    const { host, cluster, nodeName, inputs } = facts;
    if (host === undefined) return undefined;
    const marker = markerOf(host);
    const state = { machineId: host.machineId, token: marker?.token ?? token };
    if (marker !== undefined)
        return { facts: { ...facts, state, inputs: { ...inputs, owner: marker.owner } }, owner: marker.owner };
    if (k0sUnitOf(host) === undefined && !hasK0sData(host)) return undefined;
    const ownership = { owner: inputs.owner, token, role: nodeKindOf(inputs.role), nodeName };
    const adoptedFacts =
        identifyHostCluster(host, cluster.helper) === "this" && predictFactsAfterAdoption(host, cluster, ownership);
    return { facts: { ...facts, state, ...adoptedFacts }, owner: undefined };
}

/**
 * Predicts the refusals of the version and host name checks that precede an adoption or update. Joins and removals are
 * checked separately.
 */
export function applyInitialChecks(
    { create, asOwner, shouldRecheck }: Forecast,
    checkFacts: InitialCheckFacts & Pick<Facts, "inputs">,
): Forecast {
    const checkAddPlan = (plan: AddPlanWithHost | Refusal): AddPlanWithHost | Refusal =>
        isRefusal(plan) || isJoin(plan) ? plan : (refuseVersionConflicts(checkFacts) ?? plan);
    const checkUpdatePlan = (plan: OwnerForecast["update"]): OwnerForecast["update"] => {
        if (isRefusal(plan) || plan.kind === "add") return checkAddPlan(plan);
        if (plan.kind !== "repair" || hasScheduledWork(plan)) return refuseVersionConflicts(checkFacts) ?? plan;
        const renameRefusal = causesDisruption(plan.sequence, "restart")
            ? refuseRestartIfRenamed(plan.host, checkFacts.nodeName)
            : undefined;
        return (
            (plan.repair.action === "nothing" ? undefined : refuseVersionConflicts(checkFacts)) ?? renameRefusal ?? plan
        );
    };
    return {
        shouldRecheck,
        create: checkAddPlan(create),
        asOwner: asOwner && { ...asOwner, update: checkUpdatePlan(asOwner.update) },
    };
}

/**
 * Facts as they would be once a resource with this owner and token had adopted the node, which changes only the host's
 * marker file and the Node's annotations.
 */
function predictFactsAfterAdoption(
    host: HostFacts,
    cluster: ClusterFacts,
    ownership: Pick<HostMarker, "owner" | "token" | "role" | "nodeName">,
): { readonly host: HostFacts; readonly cluster: ClusterFacts } {
    const { machineId } = host;
    const annotations = { [OWNER_ANNOTATION]: ownership.owner, [TOKEN_ANNOTATION]: ownership.token };
    return {
        host: { ...host, marker: { version: 1, ...ownership, machineId, clusterId: cluster.helper.clusterId } },
        cluster: {
            ...cluster,
            nodes: cluster.nodes.map((node) =>
                node.name === ownership.nodeName && isNodeOf(host, node)
                    ? { ...node, annotations: { ...node.annotations, ...annotations } }
                    : node,
            ),
        },
    };
}
