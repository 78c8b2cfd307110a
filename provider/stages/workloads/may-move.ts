import type { Kube } from "../../adapters/kube";
import { bestEffort } from "../../basics/best-effort";
import { hasVolumeRule, type RuleSettings } from "../../decide/workloads/rules";
import { matchesVolumeAffinity } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";

/** True if the Node's removal may move a volume: by a rule, or without one because the volume has been moved before. */
export async function mayMoveVolumes(
    kube: Kube,
    settings: RuleSettings,
    node: NodeObject | undefined,
): Promise<boolean> {
    if (hasVolumeRule(settings, "move")) return true;
    if (node === undefined) return false;
    const volumes = await bestEffort(kube.storage.volumes());
    return volumes?.some((volume) => volume.movedFrom !== undefined && matchesVolumeAffinity(node, volume)) ?? true;
}
