import { omitUndefined } from "../../basics/omit-undefined";
import type { NodeObject } from "../../model/cluster";
import { ownershipMarkerOf, determineOwnership } from "../identity/identity";
import type { Scenario } from "../tables/matrix";
import { LABELS_ANNOTATION } from "../host/names";
import { ownershipAnnotationsOf } from "../plans/plan-common";
import { RECONFIGURE } from "../../model/host";
import { otherDrift } from "../../model/drift";
import { unrepairableDrift, type Repair, type RepairSituation, NO_REPAIR } from "./repair-plan";
import { isInstalledInThisCluster, findNodeOfHost } from "../identity/scenario";
import { apiServerAnnotationDrift } from "../api-access/stranded-workers";
import { taintDrift } from "../host/taints";

/** The repair action that rewrites the host's ownership file and the Node's metadata. Not the `adopt` policy below. */
const REWRITE_METADATA = "adopt";

/**
 * Detects drift in a node's ownership records, labels, taints and open effects, and plans the repair.
 *
 * To keep two Pulumi resources from managing one node, ownership is recorded in a "marker" file on the host and in
 * annotations on the Node (safety.md 6). Both hold the `owner` (the resource's stack and name) and the `token` (a
 * random ID of the node, also kept in the Pulumi state).
 *
 * `scenario` classifies the host's k0s installation. A host that is not installed in this cluster is not checked.
 */
export function planMetadataRepair(situation: RepairSituation, scenario: Scenario): Repair {
    const { host, cluster, nodeName, state, owner } = situation;
    // An open turn or trial is reported together with the marker's record of it.
    const reported = ownershipMarkerOf(host)?.operation?.kind === RECONFIGURE ? ["turn", "settings"] : ["turn"];
    const effects = (situation.effects ?? []).filter(({ kind }) => !reported.includes(kind));
    if (!isInstalledInThisCluster(scenario)) return NO_REPAIR;
    const marker = ownershipMarkerOf(host);
    const node = findNodeOfHost(host, cluster, nodeName);
    const nodeOwnership = ownershipAnnotationsOf(node);
    // The `adopt` policy specifies which nodes a resource may claim. "unmarked" accepts a node without ownership
    // records, but never takes a node from another resource.
    const claim = { owner, adopt: "unmarked", ...omitUndefined({ token: state.token }) } as const;
    const { ownedBy, token: tokenComparison, why } = determineOwnership(marker, nodeOwnership, claim);
    // `mayReclaim`: the recorded owner is a resource of this stack that the program no longer declares.
    if (ownedBy === "other" && situation.mayReclaim !== true)
        return unrepairableDrift([withoutAdoptPolicy(why)], "other-owner");
    const drift: string[] = [];
    if (tokenComparison === "other") drift.push("the node's ownership token differs from the one in state");
    if (marker === undefined) drift.push("the host has no ownership marker");
    if (node !== undefined && nodeOwnership?.owner === undefined)
        drift.push(`Node ${nodeName} has no owner annotation`);
    // A removal that was undone keeps the record of its workloads for a retry, although the node itself has no drift.
    drift.push(...effects.filter(({ kind }) => kind !== "workloads").map((effect) => effect.drift.message));
    drift.push(
        ...apiServerAnnotationDrift(host, node),
        ...labelDrift(node, situation),
        ...taintDrift(node, situation.taints, situation),
    );
    return {
        drift: drift.map(otherDrift),
        action: drift.length === 0 ? "nothing" : REWRITE_METADATA,
        uncordon: effects.some(({ kind }) => kind === "cordon"),
        ...(effects.length > 0 && { hasOpenEffects: true }),
        shouldRecheck: false,
    };
}

/** Strips `, and adopt is "unmarked"` from the message, because the user did not set that policy. */
function withoutAdoptPolicy(message: string): string {
    return message.replace(/, and adopt.*$/, "");
}

/** A missing Node is reported separately. */
function labelDrift(
    node: NodeObject | undefined,
    { labels: desiredLabels, hasPartialInputs }: RepairSituation,
): string[] {
    if (node === undefined) return [];
    const managedKeys = node.annotations[LABELS_ANNOTATION]?.split(",") ?? [];
    return [...new Set([...Object.keys(desiredLabels), ...managedKeys])].flatMap((key) => {
        const [actual, desired] = [node.labels[key], desiredLabels[key]];
        if (actual === desired) return [];
        if (desired === undefined)
            return hasPartialInputs ? [] : `label ${key} of Node ${node.name} is not in the program`;
        const difference =
            actual === undefined ? "missing" : `${JSON.stringify(actual)}, not ${JSON.stringify(desired)}`;
        return `label ${key} of Node ${node.name} is ${difference}`;
    });
}
