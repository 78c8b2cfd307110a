import { omitUndefined } from "../../basics/omit-undefined";
import type { NodeObject } from "../../model/cluster";
import { ownershipMarkerOf, determineOwnership } from "../identity/identity";
import type { Scenario } from "../tables/matrix";
import { managedKeysOf, type MetadataInput } from "../host/node-metadata";
import { ownershipAnnotationsOf } from "../plans/plan-common";
import { isReconfiguration } from "../../model/host";
import { type Drift, otherDrift } from "../../model/drift";
import { unrepairableDrift, type Repair, type RepairSituation, NO_REPAIR } from "./repair-plan";
import { isInstalledInThisCluster, findNodeOfHost } from "../identity/scenario";
import { apiServerAnnotationDrift } from "../api-access/stranded-workers";
import { taintDrift } from "../host/taints";

/** The repair action that rewrites the host's ownership file and the Node's metadata. Not the `adopt` policy below. */
const REWRITE_METADATA = "adopt";

/**
 * Detects drift in a node's ownership records, labels, annotations, taints and open effects, and plans the repair.
 *
 * To keep two Pulumi resources from managing one node, ownership is recorded in the host's marker and in annotations on
 * the Node (safety.md 6). Both hold the `owner` (the resource's stack and name) and the `token` (a random ID of the
 * node, also kept in the Pulumi state).
 *
 * `scenario` classifies the host's k0s installation. A host that is not installed in this cluster is not checked.
 */
export function planMetadataRepair(situation: RepairSituation, scenario: Scenario): Repair {
    const { host, cluster, nodeName, state, owner } = situation;
    // An open turn or trial is reported together with the marker's record of it.
    const reported = isReconfiguration(ownershipMarkerOf(host)?.operation) ? ["turn", "settings"] : ["turn"];
    const effects = (situation.effects ?? []).filter(({ kind }) => !reported.includes(kind));
    if (!isInstalledInThisCluster(scenario)) return NO_REPAIR;
    const marker = ownershipMarkerOf(host);
    const node = findNodeOfHost(host, cluster, nodeName);
    const nodeOwnership = ownershipAnnotationsOf(node);
    // The result's `decision` is ignored, so nothing is taken over. Under any other `adopt` policy, `why` would name
    // that policy, which the user did not set.
    const claim = { owner, adopt: "takeOver", ...omitUndefined({ token: state.token }) } as const;
    const { ownedBy, token: tokenComparison, why } = determineOwnership(marker, nodeOwnership, claim);
    // `mayReclaim`: the recorded owner is a resource of this stack that the program no longer declares.
    if (ownedBy === "other" && situation.mayReclaim !== true) return unrepairableDrift([why], "other-owner");
    const drift: Drift[] = [];
    if (tokenComparison === "other") drift.push(otherDrift("the node's ownership token differs from the one in state"));
    if (marker === undefined) drift.push(otherDrift("the host has no ownership marker"));
    if (node !== undefined && nodeOwnership?.owner === undefined)
        drift.push(otherDrift(`Node ${nodeName} has no owner annotation`));
    // A removal that was undone keeps the record of its workloads for a retry, although the node itself has no drift.
    drift.push(...effects.filter(({ kind }) => kind !== "workloads").map((effect) => effect.drift));
    drift.push(
        ...apiServerAnnotationDrift(host, node).map(otherDrift),
        ...metadataDrift(node, "labels", situation),
        ...metadataDrift(node, "annotations", situation),
        ...taintDrift(node, situation.taints, situation),
    );
    return {
        drift,
        action: drift.length === 0 ? "nothing" : REWRITE_METADATA,
        uncordon: effects.some(({ kind }) => kind === "cordon"),
        ...(effects.length > 0 && { hasOpenEffects: true }),
        shouldRecheck: false,
    };
}

/** The keys that are declared or managed, and whose values differ. A missing Node is reported separately. */
function metadataDrift(node: NodeObject | undefined, input: MetadataInput, situation: RepairSituation): Drift[] {
    if (node === undefined) return [];
    const declared = new Map(Object.entries(situation[input] ?? {}));
    const present = new Map(Object.entries(node[input]));
    return [...new Set([...declared.keys(), ...managedKeysOf(node, input)])].flatMap((key): Drift | Drift[] => {
        const [actual, desired] = [present.get(key), declared.get(key)];
        if (actual === desired || (desired === undefined && situation.hasPartialInputs)) return [];
        const entry = { subject: key, node: node.name };
        // The value of an annotation may be secret.
        if (input === "annotations") return { kind: "annotation", ...entry };
        if (desired === undefined) return { kind: "label-undeclared", ...entry };
        if (actual === undefined) return { kind: "label-missing", ...entry };
        return { kind: "label", ...entry, actual: JSON.stringify(actual), desired: JSON.stringify(desired) };
    });
}
