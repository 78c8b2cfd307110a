/** What the user is told about a volume's move, before and after it. */
import { formatMessage } from "../../basics/message";
import { formatList, formatMiB, shortList } from "../../basics/text";
import type { FinishedMove } from "../../model/drains/volume-moves";
import {
    type PersistentVolume,
    qualifiedName,
    type VolumeManager,
    type WorkloadPod,
} from "../../model/drains/workloads";

const IF_NOT_UPDATED: Readonly<Record<VolumeManager, string>> = {
    Pulumi: "and refresh that stack, or a later `pulumi up` may replace the volume",
    Helm: "or the next upgrade fails or points the volume at the old Node",
    "Argo CD": "or the next sync fails or points the volume at the old Node. Pause automated sync during the move",
};

/** The warning for a volume that another tool manages. `target` is undefined if it is not known yet. */
export function describeManagedVolume({ name, manager }: PersistentVolume, target = "its new Node"): string[] {
    if (manager === undefined) return [];
    return [
        formatMessage({
            what: `${manager} manages the PersistentVolume ${name}`,
            advice: `After the move, change the node affinity in its manifest to ${target}, ${IF_NOT_UPDATED[manager]}.`,
        }),
    ];
}

/** `users` are the pods that now refer to the claims. */
export function describeFinishedMove(
    { volumes, target, evictedAt }: FinishedMove,
    users: readonly WorkloadPod[],
): string {
    const claims = volumes.map(({ claim, bytes }) => `${qualifiedName(claim)} (${formatMiB(bytes)})`);
    const moved = `moved claim ${formatList(claims)} to ${target}`;
    if (evictedAt === undefined) return `${moved}; no Ready pod was stopped for it`;
    const downtimes = users
        .filter(({ state }) => state !== "ended")
        .map(({ name, state, readySince }) =>
            state === "ready"
                ? `${name} was down for ${Math.max(1, Math.round((readySince - evictedAt) / 1000))} s`
                : `${name} is not Ready yet`,
        );
    return downtimes.length === 0 ? moved : `${moved}; ${shortList(downtimes)}`;
}
