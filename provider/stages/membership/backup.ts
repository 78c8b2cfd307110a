import type { Deadline } from "../../basics/deadline";
import { EngineGoneError } from "../../basics/engine";
import { messageOf } from "../../basics/errors";
import type { Operation } from "../operation";
import { action, milestone, onlyWhere } from "../stage";
import { type BackupMoment, backUpOnHelper, backUpToDirectory } from "./backup-archive";

type Change = Exclude<BackupMoment["change"], "backup">;

/**
 * A backup of the cluster before its etcd members change (safety.md 23; MKE 4 "Add nodes", "Pre-operation backup"), taken on the
 * helper, which may be the target itself. Without it the operation does not go on. `change`: for its name.
 */
export const backUpBefore = onlyWhere(
    isWanted,
    milestone(
        "pre-operation backup",
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            take(operation, { when: "before", change }, deadline),
    ),
);

const takeAfter = onlyWhere(
    isWanted,
    milestone(
        "post-operation backup",
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            take(operation, { when: "after", change }, deadline),
    ),
);

/** The same after the change ("Post-operation backup"); a failure is a warning. */
export const backUpAfter = action(async (operation: Operation, change: Change) => {
    try {
        await takeAfter(operation, change);
    } catch (error) {
        if (error instanceof EngineGoneError) throw error;
        operation.log.line(`warning: the post-operation backup failed: ${messageOf(error)}`, "quiet");
    }
}, takeAfter.titles);

function isWanted({ inputs }: Operation, _: Change): boolean {
    return !inputs.backup.skip;
}

function take(operation: Operation, moment: BackupMoment, deadline: Deadline): Promise<string> {
    const { directory } = operation.inputs.backup;
    return directory === undefined
        ? backUpOnHelper(operation, moment, deadline)
        : backUpToDirectory(operation, moment, directory, deadline);
}
