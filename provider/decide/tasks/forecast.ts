import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, HostMarker } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../host/names";
import { type Checked, refuseVersionConflicts } from "../plans/first-checks";
import { hasScheduledWork } from "../plans/plan-turn";
import type { Succession } from "../plans/predecessors";
import { isRefusal, type Refusal } from "../plans/refusal";
import type { Repair } from "../plans/repair-plan";
import { disrupts } from "../plans/sequence";
import { markerOf, whichCluster } from "../state/identity";
import { refuseRenamingRestart } from "../state/renamed";
import { hasK0sData, isNodeOf, unitOf } from "../state/scenario";
import { type AddOnHost, decideAdd, decideSuccession, isJoin } from "./add";
import type { Edit } from "./changes";
import type { Facts } from "./facts";
import { decideDelete, type EndOfCluster, type Removal } from "./remove";
import { decideRepair, decideUpdate, type UpdatePlan } from "./update";

/** The plans that a create, an update and a delete would each produce for the host in its current state. */
export interface Forecast {
    /** For a resource that is not in the state yet. */
    readonly create: AddOnHost | Refusal;
    /** For the resource that owns the node, or would own it after adoption. Undefined if there is no node. */
    readonly known: OwnerForecast | undefined;
    readonly shouldRecheck: boolean;
}

interface OwnerForecast {
    /** The owning resource, from the host's marker file or the state. Undefined if the node is not adopted yet. */
    readonly owner: string | undefined;
    readonly facts: Facts;
    readonly repair: Repair | undefined;
    readonly update: UpdatePlan | AddOnHost | Refusal;
    readonly remove: Removal | EndOfCluster;
}

interface Resource {
    readonly isStored: boolean;
    /** The ownership token that a new resource would write to the node. */
    readonly token: string;
    readonly edit: Edit | undefined;
    /**
     * Identifies the nodes that the program has dropped or replaced. If it is absent, no dead node is removed first.
     */
    readonly succession?: Succession | undefined;
}

export function forecast(current: Facts, { isStored, token, edit, succession }: Resource): Forecast {
    const add = (facts: Facts): AddOnHost | Refusal =>
        succession ? decideSuccession(facts, succession) : decideAdd(facts);
    const create = add({ ...current, state: { token }, isNew: true });
    const owned = isStored ? { facts: current, owner: current.inputs.owner } : asOwner(current, token);
    if (owned === undefined) return { create, known: undefined, shouldRecheck: create.shouldRecheck };
    const { facts } = owned;
    const update = facts.state.status === "joining" ? add(facts) : decideUpdate(facts, edit, succession);
    return {
        create,
        known: { ...owned, update, repair: decideRepair(facts), remove: decideDelete(facts) },
        shouldRecheck: update.shouldRecheck,
    };
}

/**
 * Returns the facts as the node's owning resource would see them. There is no Pulumi state here, so the owner comes
 * from the host's marker file. A node without a marker file is treated as if it had been adopted.
 */
function asOwner(facts: Facts, token: string): Pick<OwnerForecast, "facts" | "owner"> | undefined {
    const { host, cluster, nodeName, inputs } = facts;
    if (host === undefined) return undefined;
    const marker = markerOf(host);
    const state = { machineId: host.machineId, token: marker?.token ?? token };
    if (marker !== undefined)
        return { facts: { ...facts, state, inputs: { ...inputs, owner: marker.owner } }, owner: marker.owner };
    if (unitOf(host) === undefined && !hasK0sData(host)) return undefined;
    const marks = { owner: inputs.owner, token, role: kindOf(inputs.role), nodeName };
    const adopted = whichCluster(host, cluster.helper) === "this" && asAdopted(host, cluster, marks);
    return { facts: { ...facts, state, ...adopted }, owner: undefined };
}

/**
 * Predicts the refusals of the version and host name checks that precede an adoption or update. Joins and removals are
 * checked separately.
 */
export function afterFirstChecks(
    { create, known, shouldRecheck }: Forecast,
    checked: Checked & Pick<Facts, "inputs">,
): Forecast {
    const beginAdd = (plan: AddOnHost | Refusal): AddOnHost | Refusal =>
        isRefusal(plan) || isJoin(plan) ? plan : (refuseVersionConflicts(checked) ?? plan);
    const beginUpdate = (plan: OwnerForecast["update"]): OwnerForecast["update"] => {
        if (isRefusal(plan) || plan.kind === "add") return beginAdd(plan);
        if (plan.kind !== "repair" || hasScheduledWork(plan)) return refuseVersionConflicts(checked) ?? plan;
        const renamed = disrupts(plan.sequence, "restart")
            ? refuseRenamingRestart(plan.host, checked.nodeName)
            : undefined;
        return (plan.repair.action === "nothing" ? undefined : refuseVersionConflicts(checked)) ?? renamed ?? plan;
    };
    return {
        shouldRecheck,
        create: beginAdd(create),
        known: known && { ...known, update: beginUpdate(known.update) },
    };
}

/**
 * Facts as they would be once a resource with this owner and token had adopted the node, which changes only the host's
 * marker file and the Node's annotations.
 */
function asAdopted(
    host: HostFacts,
    cluster: ClusterFacts,
    marks: Pick<HostMarker, "owner" | "token" | "role" | "nodeName">,
): { readonly host: HostFacts; readonly cluster: ClusterFacts } {
    const { machineId } = host;
    const annotations = { [OWNER_ANNOTATION]: marks.owner, [TOKEN_ANNOTATION]: marks.token };
    return {
        host: { ...host, marker: { version: 1, ...marks, machineId, clusterId: cluster.helper.clusterId } },
        cluster: {
            ...cluster,
            nodes: cluster.nodes.map((node) =>
                node.name === marks.nodeName && isNodeOf(host, node)
                    ? { ...node, annotations: { ...node.annotations, ...annotations } }
                    : node,
            ),
        },
    };
}
