import type { Kube } from "../../adapters/kube";
import { bestEffort } from "../../basics/best-effort";
import { hasVolumeRule, type RuleSettings } from "../../decide/workloads/rules";
import { matchesVolumeAffinity } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";

/** The Nodes whose removal may move a volume: by a rule, or without one because the volume has been moved before. */
export async function findVolumeSources(
    kube: Kube,
    settings: RuleSettings,
    nodes: readonly NodeObject[],
): Promise<readonly NodeObject[]> {
    if (nodes.length === 0 || hasVolumeRule(settings, "move")) return nodes;
    const moved = (await bestEffort(kube.storage.volumes()))?.filter(({ movedFrom }) => movedFrom !== undefined);
    return nodes.filter((node) => moved?.some((volume) => matchesVolumeAffinity(node, volume)) ?? true);
}

export async function mayMoveVolumes(kube: Kube, settings: RuleSettings, node?: NodeObject): Promise<boolean> {
    return node ? (await findVolumeSources(kube, settings, [node])).length > 0 : hasVolumeRule(settings, "move");
}
