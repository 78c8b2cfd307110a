/** A fake k0s binary for simulated hosts. */
import type { FileSystem } from "./file-system";

export const K0S_PATH = "/usr/local/bin/k0s";

/** Returns file content that records the version and is large enough to need several stream chunks. */
export function fakeK0sBinary(version: string): Buffer {
    return Buffer.concat([Buffer.from(`#!simulated k0s ${version}\n`), Buffer.alloc(200_000, "k0s ")]);
}

export function installK0sBinary(files: FileSystem, version: string): void {
    files.write(K0S_PATH, fakeK0sBinary(version), 0o755);
}

/** Returns undefined if the content is not a fake k0s binary. */
export function versionOfBinary(content: Buffer | undefined): string | undefined {
    const header = content?.subarray(0, 100).toString("latin1") ?? "";
    return /^#!simulated k0s (\S+)\n/.exec(header)?.[1];
}
