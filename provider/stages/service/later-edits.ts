import { posix } from "node:path";
import { RefusedError } from "../../basics/errors";
import { sha256Hex } from "../../basics/hash";
import { authorOf } from "../../decide/settings/write-outage";
import type { RestorePoint } from "../../model/settings/restore-point";
import { preserveConfig } from "../files/write-configuration";
import type { HostContext } from "../operation";
import { commandDeadline } from "../timing";
import { checksumOf } from "./file-content";
import { withSufficientQuota } from "./restore-point";

/**
 * Call before a rollback, which must destroy no edit that was made after the change. Throws if a file has one. Keeps a
 * copy of a file for which the restore point has no checksum.
 */
export async function protectLaterEdits(host: HostContext, point: RestorePoint): Promise<void> {
    const saved: { path: string; sums: (string | undefined)[] }[] = point.files.map(({ path, base64 }) => ({
        path,
        sums: [sha256Hex(Buffer.from(base64, "base64"))],
    }));
    for (const file of point.settings ?? [])
        saved.push({ path: file.path, sums: [file, await withSufficientQuota(host, file, Infinity)].map(checksumOf) });
    const unverified: string[] = [];
    for (const { path, sums } of saved) {
        const author = authorOf(point, { path, sha256: await host.target.sha256(path, commandDeadline()) }, sums);
        if (author === "unknown") unverified.push(path);
        if (author === "other")
            throw new RefusedError({
                stage: "restoring the old settings",
                host: host.inputs.host,
                what: `${path} was edited after the change, so no file was restored`,
                advice: "If writes still fail, undo the change on the host, restart k0s there, and run `pulumi up`.",
                concern: "k0s-settings",
            });
    }
    for (const path of unverified) await preserveConfig(host, path, commandDeadline(), posix.basename(path));
}
