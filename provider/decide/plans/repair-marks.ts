import { defined } from "../../basics/defined";
import type { NodeObject } from "../../model/cluster";
import { markerOf, ownership } from "../state/identity";
import type { Scenario } from "../tables/matrix";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../host/names";
import { annotationOf } from "./plan-common";
import { failing, REPAIR_DEFAULTS, type Repair, type RepairSituation } from "./repair-plan";
import { isInstalledHere, nodeOf } from "../state/scenario";
import { serverDrift } from "./stranded";
import { taintDrift } from "../host/taints";

/**
 * Checks the host's ownership marker file and the Node's metadata for drift. Applies only if the host is installed as a
 * node of this cluster, in which case another resource could own it (safety.md 6).
 */
export function marksRepair(situation: RepairSituation, scenario: Scenario): Repair {
    const { host, cluster, nodeName, state, owner } = situation;
    const nothing: Repair = { ...REPAIR_DEFAULTS, drift: [], action: "nothing" };
    if (!isInstalledHere(scenario)) return nothing;
    const marker = markerOf(host);
    const node = nodeOf(host, cluster, nodeName);
    const annotation = annotationOf(node);
    const claim = { owner, adopt: "unmarked", ...defined({ token: state.token }) } as const;
    const { whose, token, why } = ownership(marker, annotation, claim);
    if (whose === "other" && situation.mayReclaim !== true)
        return failing([why.replace(/, and adopt.*$/, "")], "other-owner");
    const cordon = cordonDrift(node);
    const drift = [
        ...(token === "other" ? ["the node's ownership token differs from the one in state"] : []),
        ...(marker === undefined ? ["the host has no ownership marker"] : []),
        ...(annotation !== undefined && annotation.owner === undefined
            ? [`Node ${nodeName} has no owner annotation`]
            : []),
        ...cordon,
        ...(node?.annotations[EVICT_TAINT_ANNOTATION] === undefined
            ? []
            : [`Node ${nodeName} still has the taint of an interrupted drain`]),
        ...serverDrift(host, node),
        ...labelDrift(node, situation.labels),
        ...taintDrift(node, situation.taints),
    ];
    return drift.length === 0 ? nothing : { drift, action: "adopt", uncordon: cordon.length > 0, shouldRecheck: false };
}

/**
 * An administrator's cordon is not drift. A cordon annotation on an uncordoned Node is stale, and must be removed
 * before a later manual cordon is mistaken for pulumi-mke's.
 */
function cordonDrift(node: NodeObject | undefined): string[] {
    if (node?.annotations[CORDON_ANNOTATION] === undefined) return [];
    return node.unschedulable
        ? [`Node ${node.name} is still cordoned by an interrupted pulumi-mke operation`]
        : [`Node ${node.name} has a stale pulumi-mke cordon annotation`];
}

/** A missing Node is reported separately. */
function labelDrift(node: NodeObject | undefined, wanted: RepairSituation["labels"]): string[] {
    if (node === undefined) return [];
    const differing = Object.entries(wanted).filter(([key, value]) => node.labels[key] !== value);
    return differing.map(([key, value]) => {
        const found = node.labels[key];
        const is = found === undefined ? "missing" : `${JSON.stringify(found)}, not ${JSON.stringify(value)}`;
        return `label ${key} of Node ${node.name} is ${is}`;
    });
}
