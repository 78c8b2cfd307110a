import { posix } from "node:path";
import type { Deadline } from "../../basics/deadline";
import { MkeError, reasonOf } from "../../basics/errors";
import type { Machine } from "../operation";
import { answer, stage } from "../stage";
import { type BinarySource, copyFrom, putBinary, type Receiver } from "./stage-binary";

export type Prefetching = Receiver & Pick<Machine, "log">;

/** Named like an unfinished upload, so that if the run is killed, the next upload or download deletes the file. */
const NAME = ".pulumi-mke-upload-prefetched";

export function prefetchPath({ k0s }: Machine["inputs"]): string {
    return posix.join(posix.dirname(k0s.installPath), NAME);
}

/**
 * Copies k0s to a temporary file on the host ahead of the join, and returns its path. Returns undefined if the copy
 * fails: the join then tries again and reports any error.
 */
export const prefetchBinary = stage(
    "copying k0s in advance",
    ({ timeouts }) => timeouts.binary,
    async (operation: Prefetching, source: BinarySource, deadline: Deadline) => {
        const path = prefetchPath(operation.inputs);
        try {
            return answer<string | undefined>(
                path,
                await putBinary(operation, path, deadline, () => copyFrom(source, operation, path, deadline)),
            );
        } catch (error) {
            if (!(error instanceof MkeError)) throw error;
            return answer<string | undefined>(undefined, `skipped: ${reasonOf(error)}`);
        }
    },
);
