/** The move of local volumes to another Node. A PersistentVolume may exist only in its record. */
import { otherDrift } from "../model/drift";
import type { MoveRecord } from "../model/drains/volume-moves";
import { runsWorkloads } from "../stages/operation";
import { describeClaims, readMoveRecords, recordNameOf } from "../stages/volumes/move-records";
import { settleMove } from "../stages/volumes/settle-moves";
import type { Effect } from "./effect";

export const moveEffect: Effect<MoveRecord> = {
    kind: "move",
    find: async (source) =>
        (await readMoveRecords(source)).map((record) => ({
            record,
            nodeName: record.source,
            drift: otherDrift(`the move of ${describeClaims(record)} to Node ${record.target} is unfinished`),
        })),
    assess: (operation, { target }) => ({ isTarget: runsWorkloads(operation) && target === operation.nodeName }),
    /** "finish" keeps the copy, which the removal continues. */
    async settle(operation, records, settlement) {
        const names = records.map(recordNameOf);
        const settleCurrent = async (): Promise<void> => {
            for (const record of await readMoveRecords(operation.cluster.kube))
                if (names.includes(recordNameOf(record))) await settleMove(operation, record, settlement === "finish");
        };
        // One run may remove both Nodes of a move, and they must not settle it in opposite directions.
        const isRemoval = settlement === "finish" || records.some(({ source }) => source !== operation.nodeName);
        await (isRemoval ? operation.withDrainSlot(settleCurrent, 1) : settleCurrent());
    },
};
