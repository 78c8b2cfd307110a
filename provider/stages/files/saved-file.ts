import type { PathPermissions } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import type { HostContext } from "../operation";

/** Puts a file back with its saved content, owner and mode. Without `base64`, it did not exist, and is deleted. */
export async function writeSavedFile(
    { target }: HostContext,
    file: PathPermissions & { readonly base64?: string | undefined },
    deadline: Deadline,
): Promise<void> {
    if (file.base64 === undefined) return target.removeFiles([file.path], deadline);
    await target.writeFile(file.path, Buffer.from(file.base64, "base64"), file.mode, deadline);
    await target.assets.setOwnerAndMode([file], deadline);
}
