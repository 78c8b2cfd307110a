import type { AddPlan, RemovePlan } from "../decide/plans/plan";
import type { RepairAction } from "../decide/tables/mending";
import { kindOf, type NodeInputs } from "../model/inputs";

/** What steps depend on besides the plan. */
export interface StepsOn {
    readonly inputs: Pick<NodeInputs, "role" | "backup" | "drain">;
    /** There is an MkeConfig. */
    readonly mke: boolean;
}

/** Steps of which some are left out: `undefined` and `false` are none. */
type Steps = readonly (string | false | undefined)[];

/**
 * What pipelines do for a plan, by the names that the log shows and docs/sequences.md explains, without those that only matter on
 * some hosts. Nothing is decided here.
 */
export function stepsToAdd({ steps, undo, verdict }: AddPlan, on: StepsOn): string[] {
    switch (steps.kind) {
        case "join":
            return chosen([
                ...(undo?.resetHost === true ? ["stopping k0s"] : []),
                undo?.member !== undefined && "removing the unstarted member",
                ...(undo?.resetHost === true ? ["resetting", "cleaning folders"] : []),
                ...stepsToJoin(on, steps.cleanStaleObject && verdict?.object !== undefined),
            ]);
        case "continue-worker":
        case "continue-controller":
            return chosen(["starting k0s", ...afterStart(on), "marking the node"]);
        default:
            return stepsToMend(steps.kind, on);
    }
}

function stepsToJoin(on: StepsOn, isStale = false): Steps {
    const isController = kindOf(on.inputs.role) === "controller";
    return [
        ...["pre-flight", "comparing versions", "checking the cluster", "checking reachability"],
        isController && "checking configuration files",
        isStale && "deleting the stale EtcdMember",
        isController && !on.inputs.backup.skip && "pre-operation backup",
        "recording the operation",
        isController && "copying configuration files",
        ...["copying registry settings", "staging k0s"],
        isController && "writing configuration",
        ...["installing k0s", "starting k0s"],
        ...afterStart(on),
        "marking the node",
    ];
}

/** From a started k0s to a node that is proven to be one of the cluster. */
function afterStart({ inputs, mke }: StepsOn): Steps {
    const inMke = mke && ["waiting for the MkeRelease", "updating MkeConfig"];
    if (inputs.role === "worker") return ["waiting for the Node", ...(inMke || [])];
    return [
        ...["joining etcd", "verifying the etcd cluster", "waiting for the API server", "waiting for the EtcdMember"],
        inputs.role !== "controller" && "waiting for the Node",
        "verifying etcd",
        ...(inMke || []),
        mke && "waiting for the add-ons",
        !inputs.backup.skip && "post-operation backup",
    ];
}

/** Of a node that is there. */
export function stepsToMend(action: RepairAction, { mke }: Pick<StepsOn, "mke">): string[] {
    return chosen([
        action === "start" && "starting k0s",
        action === "restart" && "restarting k0s",
        (action === "start" || action === "restart") && "waiting for k0s",
        action !== "adopt" && action !== "nothing" && "waiting for the Node",
        "marking the node",
        ...(mke ? ["waiting for the MkeRelease", "updating MkeConfig"] : []),
    ]);
}

/** Out of the cluster, and then in again. */
export function stepsToRebuild(removal: RemovePlan, on: StepsOn): string[] {
    return [...stepsToRemove(removal, on), ...chosen(stepsToJoin(on))];
}

export function stepsToRemove(plan: RemovePlan, { inputs, mke }: StepsOn): string[] {
    const { steps, member, object, node, controlNode, touchesHost } = plan;
    const isController = kindOf(inputs.role) === "controller";
    const drains = node !== undefined &&
        steps.drain &&
        inputs.drain.enabled && ["cordoning", "draining", "waiting for volumes to detach"];
    const resets = touchesHost && steps.machine !== "none";
    const hasBackup = member !== undefined && !inputs.backup.skip;
    const deletesObject = object !== undefined && steps.deleteObject && "deleting the EtcdMember";
    return chosen([
        "comparing versions",
        isController && "checking the cluster",
        hasBackup && "pre-operation backup",
        "recording the operation",
        steps.order === "object-first" && deletesObject,
        ...((steps.order !== "leave-first" && drains) || []),
        steps.leave === "leave" && member !== undefined && "leaving etcd",
        steps.leave === "wait-left" && member !== undefined && "waiting for the member to leave",
        steps.order !== "object-first" && deletesObject,
        resets && "stopping k0s",
        ...((steps.order === "leave-first" && drains) || []),
        node !== undefined && "deleting the Node",
        controlNode !== undefined && "deleting the ControlNode",
        resets && steps.machine === "reset" && "resetting",
        resets && "cleaning folders",
        isController && "verifying etcd",
        ...(mke ? ["waiting for the MkeRelease", "updating MkeConfig"] : []),
        hasBackup && "post-operation backup",
    ]);
}

/** The last controller, and its cluster with it. */
export function stepsToEnd({ inputs }: Pick<StepsOn, "inputs">): string[] {
    return chosen([
        !inputs.backup.skip && "pre-operation backup",
        "recording the operation",
        "stopping the last controller",
        ...["resetting", "cleaning folders"],
    ]);
}

function chosen(steps: Steps): string[] {
    return steps.filter((step) => typeof step === "string");
}
