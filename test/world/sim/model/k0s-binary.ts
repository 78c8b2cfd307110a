/** A fake k0s binary for simulated hosts. */
import { isBeforeMinor } from "../../../../provider/model/versions/k0s-version";
import type { FileSystem } from "./file-system";

export const K0S_PATH = "/usr/local/bin/k0s";

/**
 * Returns file content that records the version and is large enough to need several stream chunks. An empty
 * `containerd` stands for a build that does not name that version.
 */
export function fakeK0sBinary(version: string, containerd?: string): Buffer {
    const header = `#!simulated k0s ${version}\n${containerd === undefined ? "" : `containerd ${containerd}\n`}`;
    return Buffer.concat([Buffer.from(header), Buffer.alloc(200_000, "k0s ")]);
}

/** A part of what `k0s version --json` prints. */
export function componentsOfBinary(content: Buffer | undefined): Record<string, string> {
    const k0s = versionOfBinary(content) ?? "";
    const usual = isBeforeMinor(k0s, 36) ? "1.7.28" : "2.3.8";
    const containerd = /\ncontainerd (.*)\n/.exec(content?.subarray(0, 100).toString("latin1") ?? "")?.[1] ?? usual;
    return { k0s, ...(containerd !== "" && { containerd }) };
}

export function installK0sBinary(files: FileSystem, version: string): void {
    files.write(K0S_PATH, fakeK0sBinary(version), 0o755);
}

/** Returns undefined if the content is not a fake k0s binary. */
export function versionOfBinary(content: Buffer | undefined): string | undefined {
    const header = content?.subarray(0, 100).toString("latin1") ?? "";
    return /^#!simulated k0s (\S+)\n/.exec(header)?.[1];
}
