import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { splitOutputLines } from "./script-variables";

/** Reads the files with one command, and returns the output of `scripts/read-files.sh`. */
type ReadAll = (paths: readonly string[], stage: string, deadline: Deadline) => Promise<Buffer>;

interface ReadBatch {
    readonly deadline: Deadline;
    readonly paths: string[];
    readonly resultLines: Promise<readonly string[]>;
}

/** Reads a host's files. Requests that are made in the same tick with the same deadline share one command. */
export class FileReader {
    private pendingBatch: ReadBatch | undefined;

    constructor(
        private readonly host: string,
        private readonly readAll: ReadAll,
    ) {}

    /** Returns undefined if the path does not exist. Throws if it is not a readable file. */
    async read(path: string, deadline: Deadline): Promise<Buffer | undefined> {
        if (this.pendingBatch?.deadline !== deadline) this.pendingBatch = this.scheduleBatch(deadline);
        const { paths, resultLines } = this.pendingBatch;
        const index = paths.push(path) - 1;
        const resultLine = (await resultLines)[index];
        if (resultLine === "absent") return undefined;
        const [, size, content = ""] = /^file (\d+) (\S*)$/.exec(resultLine ?? "") ?? [];
        const bytes = Buffer.from(content, "base64");
        if (Number(size) === bytes.length) return bytes;
        // A size mismatch means that the file was modified during the read.
        const what = size === undefined ? describeReadFailure(resultLine) : "its size changed while it was read";
        throw new CommandError({ stage: `reading ${path}`, host: this.host, what });
    }

    private scheduleBatch(deadline: Deadline): ReadBatch {
        const paths: string[] = [];
        const resultLines = Promise.resolve().then(async () => {
            this.pendingBatch = undefined;
            const [first, ...others] = paths;
            const stage = `reading ${first}${others.length === 0 ? "" : ` and ${others.length} more`}`;
            return splitOutputLines(await this.readAll(paths, stage, deadline));
        });
        return { deadline, paths, resultLines };
    }
}

/** Never quotes unexpected output, because it may be the file's content. */
function describeReadFailure(resultLine: string | undefined): string {
    if (resultLine === undefined) return "the host returned no result for the file";
    return /^failed (.+)/.exec(resultLine)?.[1] ?? "unexpected output from the host";
}
