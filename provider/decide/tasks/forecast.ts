/**
 * Predicts what a create, an update and a delete would do to a host, without changing anything. Dry runs use this for
 * `pulumi preview` and `pulumi-mke inspect`. The prediction calls the same planners as the real operations. Each
 * planner takes `Facts` (the inputs, the Pulumi state, and what was read from the host and the cluster), and returns a
 * plan or a `Refusal`.
 *
 * The plans depend on which resource owns the node. A resource records its name (`owner`) and a random ID (`token`) in
 * the host's marker and in the Node's annotations. "Adopting" means writing these to an existing node.
 */
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, HostMarker } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../host/names";
import { refuseVersionConflicts } from "../plans/guards";
import type { InitialCheckFacts } from "../plans/initial-checks";
import { hasUpgradeOrMaintenance } from "../rollout/plan-node-update";
import type { ReplacementContext } from "../dead-nodes/predecessors";
import { isRefusal, type Refusal } from "../plans/refusal";
import type { Repair } from "../repair/repair-plan";
import { causesDisruption } from "../rollout/change-sequence";
import { ownershipMarkerOf, identifyHostCluster } from "../identity/identity";
import { refuseRestartIfRenamed } from "../identity/renamed-host";
import { hasK0sData, isNodeOf, k0sUnitOf } from "../identity/scenario";
import { type AddPlanWithHost, decideAdd, decideAddReplacingDead, isJoin } from "./add";
import type { InputChanges } from "./changes";
import type { Facts } from "./facts";
import { decideDelete, type DestroyClusterPlan, type RemovalDecision } from "./remove";
import { decideRepair, decideUpdate, type UpdatePlan } from "./update";

/** The plans that a create, an update and a delete would each produce for the host in its current state. */
export interface Forecast {
    /** What creating a new resource for this host would do. */
    readonly create: AddPlanWithHost | Refusal;
    /**
     * What updating or deleting the node's resource would do. Undefined if there is nothing to update or delete: the
     * resource is not in the Pulumi state, and no node was found on the host (or the host is unreachable).
     */
    readonly existingNodePlans: OwnerForecast | undefined;
    /** The facts may be transient, so the caller should probe again before it reports the plans. */
    readonly shouldRecheck: boolean;
}

interface OwnerForecast {
    /** The owning resource, from the host's marker file or the state. Undefined if the node is not adopted yet. */
    readonly owner: string | undefined;
    /** The facts from which the plans below were derived. */
    readonly facts: Facts;
    /** The node's drift, and the action that would correct it. */
    readonly repair: Repair | undefined;
    /** An `AddPlanWithHost` means that the update would resume an interrupted join. */
    readonly update: UpdatePlan | AddPlanWithHost | Refusal;
    readonly remove: RemovalDecision | DestroyClusterPlan;
}

/** The Pulumi resource for which the operations are predicted. */
interface ForecastResource {
    /** The resource is in the Pulumi state. */
    readonly isStored: boolean;
    /** The ownership token that a new resource would write to the node. */
    readonly token: string;
    /** How the program's inputs differ from the stored inputs. Undefined if no inputs are stored. */
    readonly edit: InputChanges | undefined;
    /**
     * Identifies the old nodes that this node replaces. For example, if c4 replaces the dead controller c1, the plan
     * may have to remove c1 before c4 can join. Without this field, the plan includes no such removal.
     */
    readonly replacement?: ReplacementContext | undefined;
}

export function forecastOperations(
    observedFacts: Facts,
    { isStored, token, edit, replacement }: ForecastResource,
): Forecast {
    const planAddition = (facts: Facts): AddPlanWithHost | Refusal =>
        replacement ? decideAddReplacingDead(facts, replacement) : decideAdd(facts);
    const create = planAddition({ ...observedFacts, state: { token }, isNew: true });
    const ownerView = isStored
        ? { facts: observedFacts, owner: observedFacts.inputs.owner }
        : factsAsSeenByOwner(observedFacts, token);
    if (ownerView === undefined) return { create, existingNodePlans: undefined, shouldRecheck: create.shouldRecheck };
    const { facts } = ownerView;
    // The stored status "joining" means that an earlier run did not finish the join, so the update resumes the join.
    const update = facts.state.status === "joining" ? planAddition(facts) : decideUpdate(facts, edit, replacement);
    return {
        create,
        existingNodePlans: { ...ownerView, update, repair: decideRepair(facts), remove: decideDelete(facts) },
        shouldRecheck: update.shouldRecheck,
    };
}

/**
 * Builds the facts for predicting an update or a delete without a Pulumi state, as in `pulumi-mke inspect`.
 *
 * The planners refuse to change a node that belongs to another resource. So this function takes the owner and token
 * from the host's marker file, and presents them as the resource's own. If the node has no marker file, the function
 * simulates an adoption with `token`. Returns undefined if no node is found.
 */
function factsAsSeenByOwner(facts: Facts, token: string): Pick<OwnerForecast, "facts" | "owner"> | undefined {
    const { host, cluster, nodeName, inputs } = facts;
    if (host === undefined) return undefined;
    const marker = ownershipMarkerOf(host);
    const state = { machineId: host.machineId, token: marker?.token ?? token };
    if (marker !== undefined)
        return {
            facts: { ...facts, state, hasPartialInputs: true, inputs: { ...inputs, owner: marker.owner } },
            owner: marker.owner,
        };
    if (k0sUnitOf(host) === undefined && !hasK0sData(host)) return undefined;
    const ownership = { owner: inputs.owner, token, role: nodeKindOf(inputs.role), nodeName };
    // Only a node of this cluster can be adopted. "same-cluster" means that the host has this cluster's CA.
    const isAdoptable = identifyHostCluster(host, cluster.helperController) === "same-cluster";
    const adoptedFacts = isAdoptable ? predictFactsAfterAdoption(host, cluster, ownership) : {};
    return { facts: { ...facts, state, ...adoptedFacts }, owner: undefined };
}

/**
 * A real operation runs some checks before it applies its plan. This function predicts those checks, and replaces a
 * plan with a refusal in two cases:
 * - The controllers' k0s versions conflict, or another tool is upgrading the cluster.
 * - An update would restart k0s after the host name has changed, which would disconnect the kubelet.
 *
 * Only adoptions and updates are checked here. Joins and removals have their own checks.
 */
export function applyInitialChecks(
    { create, existingNodePlans, shouldRecheck }: Forecast,
    checkFacts: InitialCheckFacts,
): Forecast {
    return {
        shouldRecheck,
        create: checkAddPlan(create, checkFacts),
        existingNodePlans: existingNodePlans && {
            ...existingNodePlans,
            update: checkUpdatePlan(existingNodePlans.update, checkFacts),
        },
    };
}

function checkAddPlan(plan: AddPlanWithHost | Refusal, checkFacts: InitialCheckFacts): AddPlanWithHost | Refusal {
    if (isRefusal(plan) || isJoin(plan)) return plan;
    return refuseVersionConflicts(checkFacts) ?? plan;
}

function checkUpdatePlan(plan: OwnerForecast["update"], checkFacts: InitialCheckFacts): OwnerForecast["update"] {
    if (isRefusal(plan) || plan.kind === "add") return checkAddPlan(plan, checkFacts);
    if (plan.kind !== "update-in-place" || hasUpgradeOrMaintenance(plan))
        return refuseVersionConflicts(checkFacts) ?? plan;
    const restartsK0s = causesDisruption(plan.sequence, "restart");
    const renameRefusal = restartsK0s ? refuseRestartIfRenamed(plan.host, checkFacts.nodeName) : undefined;
    // Without an upgrade or a host maintenance, a version conflict blocks the update only if the node needs a repair.
    const needsRepair = plan.repair.action !== "nothing";
    const versionRefusal = needsRepair ? refuseVersionConflicts(checkFacts) : undefined;
    return versionRefusal ?? renameRefusal ?? plan;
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
        host: {
            ...host,
            marker: { version: 1, ...ownership, machineId, clusterId: cluster.helperController.clusterId },
        },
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
