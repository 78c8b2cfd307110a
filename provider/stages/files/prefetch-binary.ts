import { posix } from "node:path";
import type { Deadline } from "../../basics/deadline";
import { reasonOf, recover } from "../../basics/errors";
import type { HostContext } from "../operation";
import { stageValue, stage } from "../stage";
import { type BinarySource, copyBinaryFrom, transferBinary, type BinaryTarget } from "./stage-binary";

export type PrefetchOperation = BinaryTarget & Pick<HostContext, "log">;

/** Named like an unfinished upload, so that if the run is killed, the next upload or download deletes the file. */
const PREFETCH_FILE_NAME = ".pulumi-mke-upload-prefetched";

export function prefetchPath({ k0s }: HostContext["inputs"]): string {
    return posix.join(posix.dirname(k0s.installPath), PREFETCH_FILE_NAME);
}

/**
 * Copies k0s to a temporary file on the host ahead of the join, and returns its path. Returns undefined if the copy
 * fails: the join then tries again and reports any error.
 */
export const prefetchBinary = stage(
    "copying k0s in advance",
    ({ timeouts }) => timeouts.binary,
    async (operation: PrefetchOperation, source: BinarySource, deadline: Deadline) => {
        const path = prefetchPath(operation.inputs);
        const copyFromController = (): Promise<string> => copyBinaryFrom(source, operation, path, deadline);
        const transfer = transferBinary(operation, path, deadline, copyFromController);
        const copied = transfer.then((sourceDescription) => stageValue<string | undefined>(path, sourceDescription));
        return recover(copied, "any", (error) =>
            stageValue<string | undefined>(undefined, `skipped: ${reasonOf(error)}`),
        );
    },
);
