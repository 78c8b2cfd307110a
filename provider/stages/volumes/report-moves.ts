import { bestEffort } from "../../basics/best-effort";
import { describeFinishedMove } from "../../decide/workloads/move-reports";
import type { Operation } from "../operation";
import { readUsers } from "./volume-objects";

/** Logs each finished move as a result, which Pulumi repeats at the end of the run. */
export async function reportMoves(operation: Operation): Promise<void> {
    for (const move of operation.progress.unreportedMoves?.splice(0) ?? []) {
        const users = await bestEffort(readUsers(operation, move));
        operation.log.line(describeFinishedMove(move, users ?? []), "quiet");
    }
}
