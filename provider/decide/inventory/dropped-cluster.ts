/**
 * A control plane that is renamed without an alias gets a new Bootstrap resource. If its hosts are new too, the run would
 * create an empty cluster, and then erase the old one's nodes. So no run bootstraps while it drops a cluster (safety.md 27).
 */
import { adviceText } from "../../basics/errors";
import { adviceToPaste } from "../../basics/message";
import { shortList } from "../../basics/text";
import type { HostFacts } from "../../model/host";
import { parseLifecycle } from "../../model/program/intent";
import { ownersOf } from "../../model/program/manifest";
import { parseOwner } from "../../model/program/owner";
import { identifyHostCluster, ownershipMarkerOf } from "../identity/identity";
import { type Refusal, refuse } from "../plans/refusal";
import { listBatches } from "./batches";
import type { Declared } from "./inventory";
import { leadsToCluster } from "./previous-controllers";
import type { StoredNode } from "./stored-nodes";

/** A stored cluster of which the program, as far as it is known, keeps no controller. */
export interface DroppedCluster {
    readonly clusterId: string;
    readonly controllers: readonly StoredNode[];
    /** False if an alias, or a declaration after an `await`, may yet keep a controller. */
    readonly isCertain: boolean;
    /** The cluster's only stored node. A killed `destroy` may have ended the cluster on it. */
    readonly soleNode: StoredNode | undefined;
}

interface Lists {
    readonly stored: readonly StoredNode[];
    readonly declared: Declared;
    /** True if the command's flags keep Pulumi from deleting the resource. */
    readonly isSpared: (urn: string) => boolean;
}

/** `bootstrapping` is the prefix of the control plane that would create a cluster. Its hosts are blank. */
export function listDroppedClusters({ stored, declared, isSpared }: Lists, bootstrapping?: string): DroppedCluster[] {
    const others = declared.nodes.filter(({ kind, component }) => kind === "controller" && component !== bootstrapping);
    const isKept = (node: StoredNode): boolean => {
        const { resource, otherResources } = declared.index.match("controller", node);
        const { component } = parseLifecycle(node.resource?.outputs["lifecycle"]);
        return (
            resource !== undefined ||
            isSpared(node.resource?.urn ?? "") ||
            declared.groups.some(({ prefix, hosts }) => prefix === component && hosts.length > 0) ||
            others.some((other) => other.clusterId === node.clusterId || otherResources.includes(other))
        );
    };
    // Only a node that was declared together with the controller shows that this part of the program has run.
    const listedOwners = declared.groups.flatMap(ownersOf);
    const arrived = listBatches(stored).filter((batch) => listedOwners.some((owner) => batch.has(owner)));
    const hasBatchArrived = ({ owner }: StoredNode): boolean => arrived.some((batch) => batch.has(owner));
    const areAliasesKnown = others.every(({ progress }) => progress !== "declared");

    const storedControllers = stored.filter(leadsToCluster);
    return [...new Set(storedControllers.flatMap(({ clusterId }) => clusterId ?? []))].flatMap((clusterId) => {
        const isInCluster = (node: StoredNode): boolean => node.clusterId === clusterId;
        const controllers = storedControllers.filter(isInCluster);
        if (controllers.some(isKept)) return [];
        const isCertain = areAliasesKnown && controllers.every(hasBatchArrived);
        const soleNode = stored.filter(isInCluster).length === 1 ? controllers[0] : undefined;
        return { clusterId, controllers, isCertain, soleNode };
    });
}

/** True if the host of a cluster's only node is erased, or its reset has begun. */
export function hasClusterEnded(host: HostFacts, { clusterId, resource }: StoredNode): boolean {
    const marker = ownershipMarkerOf(host);
    if (marker?.clusterId === clusterId) return marker?.operation?.endsCluster === true;
    const identity = identifyHostCluster(host, { caFingerprint: String(resource?.outputs["caFingerprint"]) });
    return identity === "none" || identity === "other-cluster";
}

export function refuseBootstrapBeside({ clusterId, controllers }: DroppedCluster): Refusal {
    const names = shortList(controllers.map(({ owner }) => parseOwner(owner).name));
    const what = `cannot bootstrap in a run that drops every controller of a cluster: ${names}`;
    const advice = adviceText([
        "If you renamed the control plane, give it an alias.",
        adviceToPaste("Or move that cluster to the new control plane with:", `cluster: { id: "${clusterId}" }`),
        "To create another cluster, drop or destroy the old one in a separate run.",
        "If the old one is gone, first run `pulumi state delete --target-dependents URN` for each of its nodes.",
    ]);
    return { ...refuse(what, [], { topic: "bootstrap-refused" }), advice };
}
