/**
 * Guards against a second PersistentVolume for a moving directory. The static provisioner creates one for every disk
 * that none of its volumes uses, which would give the data to another claim, and erase it when that claim is deleted.
 */
import { formatMessage } from "../../basics/message";
import { RefusedError } from "../../basics/errors";
import { describeRival, findRivals, isSpareOffer } from "../../decide/workloads/move-targets";
import type { MoveSide } from "../../model/drains/volume-moves";
import type { PersistentVolume } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import type { Move } from "./move-records";

export const RIVAL_ADVICE =
    "If a static provisioner offers the target's disk, keep the provisioner off that Node until the move is done, and delete that PersistentVolume if it is Available.";

export async function readRivals(
    { cluster: { kube } }: Operation,
    move: Move,
    side: MoveSide,
): Promise<PersistentVolume[]> {
    const [node, volumes] = await Promise.all([kube.node(move[side]), kube.storage.volumes()]);
    return node === undefined ? [] : findRivals(move.volumes, node, volumes);
}

export async function requireNoRivals(operation: Operation, moves: readonly Move[], stage: string): Promise<void> {
    for (const move of new Map(moves.map((one) => [one.target, one])).values()) {
        const arriving = moves.flatMap(({ target, volumes }) => (target === move.target ? volumes : []));
        const [rival] = await readRivals(operation, { ...move, volumes: arriving }, "target");
        if (rival === undefined) continue;
        const what = `Node ${move.target} ${describeRival(rival)}, which appeared during the move`;
        throw new RefusedError({
            stage,
            host: operation.inputs.host,
            what,
            advice: RIVAL_ADVICE,
            concern: "workloads",
        });
    }
}

/** Once the volumes point at `side`, deletes the objects that the provisioner has created there in their absence. */
export async function withdrawOffers(operation: Operation, move: Move, side: MoveSide): Promise<void> {
    const { storage } = operation.cluster.kube;
    for (const { name } of (await readRivals(operation, move, side)).filter(({ isDiscovered }) => isDiscovered)) {
        const rival = await storage.volume(name);
        if (rival === undefined) continue;
        if (isSpareOffer(rival, move.volumes)) await storage.deleteVolumeObject(name);
        else
            operation.log.warn(
                formatMessage({
                    what: `Node ${move[side]} also ${describeRival(rival)}, which holds another claim's data`,
                    advice: "Set its reclaim policy to Retain before you delete it or its claim.",
                }),
            );
    }
}
