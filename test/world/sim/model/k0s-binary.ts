/** A fake k0s binary for simulated hosts. */

/** Returns file content that records the version and is large enough to need several stream chunks. */
export function fakeK0sBinary(version: string): Buffer {
    return Buffer.concat([Buffer.from(`#!simulated k0s ${version}\n`), Buffer.alloc(200_000, "k0s ")]);
}

/** Returns undefined if the content is not a fake k0s binary. */
export function versionOfBinary(content: Buffer | undefined): string | undefined {
    return /^#!simulated k0s (\S+)\n/.exec(content?.subarray(0, 100).toString("latin1") ?? "")?.[1];
}
