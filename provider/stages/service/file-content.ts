import type { Deadline } from "../../basics/deadline";
import type { Machine } from "../operation";

const MODE = 0o600;

/** The current or wanted content of a file on the host. */
export interface FileContent {
    readonly path: string;
    /** Undefined if the file does not exist, or should be deleted. */
    readonly content: string | undefined;
}

/** Writes the file and keeps its mode, or deletes it if `content` is undefined. */
export async function putContent(
    { target }: Pick<Machine, "target">,
    { path, content }: FileContent,
    deadline: Deadline,
): Promise<void> {
    if (content === undefined) return target.removeFiles([path], deadline);
    const [before] = await target.material.describe([path], deadline);
    await target.writeFile(path, content, before?.kind === "file" ? before.mode : MODE, deadline);
}
