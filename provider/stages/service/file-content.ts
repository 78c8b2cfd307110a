import type { Deadline } from "../../basics/deadline";
import { sha256Hex } from "../../basics/hash";
import type { HostContext } from "../operation";

const NEW_FILE_MODE = 0o600;

/** The current or wanted content of a file on the host. */
export interface FileContent {
    readonly path: string;
    /** Undefined if the file does not exist, or should be deleted. */
    readonly content: string | undefined;
}

export function checksumOf({ content }: FileContent): string | undefined {
    return content === undefined ? undefined : sha256Hex(content);
}

/** Writes the file and keeps its mode, or deletes it if `content` is undefined. */
export async function writeOrDeleteFile(
    { target }: Pick<HostContext, "target">,
    { path, content }: FileContent,
    deadline: Deadline,
): Promise<void> {
    if (content === undefined) return target.removeFiles([path], deadline);
    const [existing] = await target.assets.statFiles([path], deadline);
    await target.writeFile(path, content, existing?.kind === "file" ? existing.mode : NEW_FILE_MODE, deadline);
}

export interface PlannedContent extends FileContent {
    readonly content: string;
}

/** The change to one file, and its rollback. */
export interface FilePlan {
    readonly change: PlannedContent | undefined;
    readonly rollbackFiles: readonly FileContent[];
    /** The flags or settings that stay in the file although the program no longer specifies them. */
    readonly kept: readonly string[];
}
