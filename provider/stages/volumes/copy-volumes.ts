/** Copies the content of volumes to their target: first while their pods run, and again once they have stopped. */
import type { CopyPass } from "../../adapters/host/volume-copier";
import type { Deadline } from "../../basics/deadline";
import { formatMiB } from "../../basics/text";
import type { PlannedMove } from "../../model/drains/volume-moves";
import { qualifiedName } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { loggedStage } from "../stage";
import { persevere, reachVolumes, VOLUME_SECONDS } from "./hosts";
import { describeClaims, type Move } from "./move-records";

const COPY_STAGE = "copying volumes";
/** After a copy that took longer, a second one catches up before the pod stops. */
const CATCH_UP_AFTER_MS = 60_000;

/** Runs while the pods use the volumes. The move must have been recorded, so that an abandoned copy is deleted. */
export const copyVolumes = loggedStage(
    COPY_STAGE,
    VOLUME_SECONDS,
    async (operation: Operation, move: PlannedMove, deadline: Deadline) => {
        const onTarget = (action: "reserve" | "checksum"): Promise<void> =>
            persevere(
                operation,
                COPY_STAGE,
                () => reachVolumes(operation, move.target),
                async (target) => {
                    for (const volume of move.volumes) await target.apply(action, volume, deadline);
                },
            );
        const copy = async (): Promise<number> => {
            const sentBytes = await runPass(operation, move, "live", deadline);
            deadline.reportStatus(`computing checksums on ${move.target}`);
            await onTarget("checksum");
            return sentBytes;
        };
        await onTarget("reserve");
        const startedAt = performance.now();
        let bytes = await copy();
        if (performance.now() - startedAt > CATCH_UP_AFTER_MS) bytes += await copy();
        return `${describeClaims(move)}: ${formatMiB(bytes)} sent to ${move.target}`;
    },
);

/** Runs once the pods have stopped. Succeeds only if all content has the same checksums on both hosts. */
export const verifyCopies = loggedStage(
    "verifying the copies",
    VOLUME_SECONDS,
    async (operation: Operation, move: PlannedMove, deadline: Deadline) => {
        const bytes = await runPass(operation, move, "final", deadline);
        return `${describeClaims(move)}: identical, with ${formatMiB(bytes)} of changes`;
    },
);

/** Returns the number of bytes sent. */
export async function runPass(operation: Operation, move: Move, pass: CopyPass, deadline: Deadline): Promise<number> {
    let totalBytes = 0;
    for (const volume of move.volumes) {
        const earlierBytes = totalBytes;
        const onBytes = (count: number): void => {
            totalBytes += count;
            deadline.reportStatus(
                `${qualifiedName(volume.claim)}: ${formatMiB(totalBytes - earlierBytes)} of ${formatMiB(volume.bytes)} sent`,
            );
        };
        await persevere(
            operation,
            COPY_STAGE,
            () => Promise.all([reachVolumes(operation, move.source), reachVolumes(operation, move.target)]),
            ([source, target], signal) =>
                source.copyTo(target, { from: volume, to: volume, pass }, { onBytes, signal }, deadline),
        );
    }
    return totalBytes;
}
