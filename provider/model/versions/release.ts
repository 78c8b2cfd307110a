/** The layout of k0s's releases on GitHub, and of their mirrors. */
export const RELEASES_URL = "https://github.com/k0sproject/k0s/releases/download";

/** The architectures of the Linux binaries, each with the output of `uname -m` as a shell pattern. */
export const RELEASE_ARCHITECTURES = { amd64: "x86_64", arm64: "aarch64 | arm64" } as const;

export interface ReleaseUrls {
    /** The binary's name in the list of checksums. */
    readonly asset: string;
    readonly binary: string;
    readonly checksums: string;
}

export function releaseUrls(version: string, arch: string, baseUrl: string = RELEASES_URL): ReleaseUrls {
    const asset = `k0s-${version}-${arch}`;
    const directory = `${baseUrl}/${encodeURIComponent(version)}`;
    return { asset, binary: `${directory}/${encodeURIComponent(asset)}`, checksums: `${directory}/sha256sums.txt` };
}
