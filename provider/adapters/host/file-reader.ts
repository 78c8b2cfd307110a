import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { linesOf } from "./values";

/** Reads the files with one command, and returns the output of `scripts/read-files.sh`. */
type ReadAll = (paths: readonly string[], stage: string, deadline: Deadline) => Promise<Buffer>;

interface Command {
    readonly deadline: Deadline;
    readonly paths: string[];
    readonly answers: Promise<readonly string[]>;
}

/** Reads a host's files. Requests that are made in the same tick with the same deadline share one command. */
export class FileReader {
    private next: Command | undefined;

    constructor(
        private readonly host: string,
        private readonly readAll: ReadAll,
    ) {}

    /** Returns undefined if the path does not exist. Throws if it is not a readable file. */
    async read(path: string, deadline: Deadline): Promise<Buffer | undefined> {
        if (this.next?.deadline !== deadline) this.next = this.prepare(deadline);
        const { paths, answers } = this.next;
        const place = paths.push(path) - 1;
        const answer = (await answers)[place];
        if (answer === "absent") return undefined;
        const [, size, content = ""] = /^file (\d+) (\S*)$/.exec(answer ?? "") ?? [];
        const bytes = Buffer.from(content, "base64");
        if (Number(size) === bytes.length) return bytes;
        // A size mismatch means that the file was modified during the read.
        const what = size === undefined ? describeReadFailure(answer) : "its size changed while it was read";
        throw new CommandError({ stage: `reading ${path}`, host: this.host, what });
    }

    private prepare(deadline: Deadline): Command {
        const paths: string[] = [];
        const answers = Promise.resolve().then(async () => {
            this.next = undefined;
            const [first, ...others] = paths;
            const stage = `reading ${first}${others.length === 0 ? "" : ` and ${others.length} more`}`;
            return linesOf(await this.readAll(paths, stage, deadline));
        });
        return { deadline, paths, answers };
    }
}

/** Never quotes unexpected output, because it may be the file's content. */
function describeReadFailure(answer: string | undefined): string {
    if (answer === undefined) return "the host returned no result for the file";
    return /^failed (.+)/.exec(answer)?.[1] ?? "unexpected output from the host";
}
