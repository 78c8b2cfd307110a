/** Pulumi ends a preview at the first node that fails. So that one edit suffices, its advice covers the later removals too. */
import { rosterOf } from "../../decide/inventory/roster";
import type { VolumeEvidence } from "../../decide/workloads/losses";
import { treatmentOf } from "../../decide/workloads/rules";
import { mayBeOn } from "../../decide/workloads/volumes";
import { haveCommonAddress } from "../../model/addresses";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { HostOperation, Operation } from "../operation";
import { leavingNamesOf } from "./leaving-nodes";
import { findStrandedVolumes, readPeers } from "./volume-evidence";

/** By the name of their Node. */
export type LaterVolumes = ReadonlyMap<string, readonly VolumeEvidence[]>;

type Removal = Operation & Pick<HostOperation, "isDryRun">;

/** The volumes that would stop the run's other removals if those had this node's rules, and that a rule can move. */
export async function readLaterVolumes(operation: Removal): Promise<LaterVolumes> {
    const { cluster, clusterFacts, inputs } = operation;
    const names = listLaterRemovals(operation);
    const all = names.length === 0 ? [] : await cluster.kube.storage.volumes();
    const local = all.filter(({ hostPath }) => hostPath !== undefined);
    const found = new Map<string, VolumeEvidence[]>();
    for (const node of clusterFacts.nodes) {
        if (!names.includes(node.name) || !node.ready || !local.some((volume) => mayBeOn(node, volume))) continue;
        const { stranded } = await findStrandedVolumes(cluster.kube, node.name, names);
        const volumes = (await readPeers({ ...operation, nodeName: node.name }, stranded)).filter(
            ({ isLocal, isMovable, subject }) =>
                isLocal && isMovable === true && treatmentOf(inputs.drain, subject).volumes === undefined,
        );
        if (volumes.length > 0) found.set(node.name, volumes);
    }
    return found;
}

/** Only its `diff` proves that a node is replaced, so for the nodes that Pulumi has not shown, the address must tell. */
function listLaterRemovals(operation: Removal): string[] {
    const { clusterFacts, handover, inputs, isDryRun = false, kind, nodeName } = operation;
    if (handover === undefined || handover.partialDestroy?.isTeardown === true) return [];
    const rows = rosterOf(kind, clusterFacts, inputs.owner, operation.departures());
    const declared = rows.flatMap(({ record, resource, fate }) => {
        const node = findNodeByName(clusterFacts.nodes, record.nodeName);
        if (node === undefined || resource === undefined || fate === "stays") return [];
        const keepsAddress = resource.host !== undefined && haveCommonAddress([resource.host], node.addresses);
        return { name: node.name, keepsAddress, isShown: resource.progress !== "declared" };
    });
    // Whatever replaces this node at its address, such as `triggers`, may replace the others too.
    const isInPlace = declared.some(({ name, keepsAddress }) => name === nodeName && keepsAddress);
    const unseen = declared.filter(({ isShown, keepsAddress }) => !isShown && (isInPlace || !keepsAddress));
    const hasPassed = (name: string): boolean => isDryRun && declared.some((one) => one.name === name && one.isShown);
    const names = [...leavingNamesOf(operation), ...unseen.map(({ name }) => name)];
    return names.filter((name) => name !== nodeName && !hasPassed(name));
}
