/** While a move has deleted a PersistentVolume, its record holds the only copy of that object. */
import type { Kube } from "../../adapters/kube";
import { shortHash } from "../../basics/hash";
import { shortList } from "../../basics/text";
import { LOCK_NAMESPACE } from "../../lock";
import type { MoveRecord, PlannedMove } from "../../model/drains/volume-moves";
import { qualifiedName } from "../../model/drains/workloads";
import { readLeaseRecords, writeLeaseRecord } from "../workloads/lease-records";

const MOVE_RECORD_ANNOTATION = "pulumi-mke/move";

export type Move = Omit<PlannedMove, "claims" | "users">;

export async function readMoveRecords(kube: Pick<Kube, "leases">): Promise<MoveRecord[]> {
    const records = await readLeaseRecords(kube, MOVE_RECORD_ANNOTATION);
    return records.filter(({ volumes }) => Array.isArray(volumes)) as unknown as MoveRecord[];
}

export function writeMoveRecord(kube: Kube, record: MoveRecord): Promise<void> {
    return writeLeaseRecord(
        kube,
        { key: MOVE_RECORD_ANNOTATION, name: recordNameOf(record), stage: "recording a move" },
        record,
    );
}

export async function deleteMoveRecord(kube: Kube, move: Move): Promise<void> {
    await kube.deleteLease(LOCK_NAMESPACE, recordNameOf(move));
}

export function recordNameOf({ source, target, volumes }: Move): string {
    return `pulumi-mke.move.${shortHash([source, target, ...volumes.map(({ claimUid }) => claimUid).sort()].join())}`;
}

export function describeClaims({ volumes }: Move): string {
    return shortList(volumes.map(({ claim }) => qualifiedName(claim)));
}
