import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import type { Host } from "../../adapters/host";
import type { NodeInputs } from "../../model/inputs";
import { proxyIn } from "../../model/proxy";

const RELEASES = "https://github.com/k0sproject/k0s/releases/download";
const ADVICE =
    "Check that `k0s.version` is a k0s release and that the host can reach github.com, if necessary through `HTTPS_PROXY` " +
    "in `environment`, or specify `k0s.downloadUrl`, `k0s.localPath` or `k0s.ociArtifact`.";

export interface ReleaseUrls {
    /** The binary's name in the list of checksums. */
    readonly asset: string;
    readonly binary: string;
    readonly checksums: string;
}

export function releaseUrls(version: string, arch: string, releases: string = RELEASES): ReleaseUrls {
    const asset = `k0s-${version}-${arch}`;
    const directory = `${releases}/${encodeURIComponent(version)}`;
    return { asset, binary: `${directory}/${encodeURIComponent(asset)}`, checksums: `${directory}/sha256sums.txt` };
}

interface Downloader {
    readonly target: Host;
    readonly hostFacts: { readonly arch: string };
    readonly inputs: Pick<NodeInputs, "environment">;
}

/** Downloads an official k0s release on the host. Writes `path` only if the binary has the published checksum. */
export async function downloadRelease(
    { target, hostFacts, inputs }: Downloader,
    version: string,
    path: string,
    deadline: Deadline,
    releases: string = RELEASES,
): Promise<string> {
    const { asset, binary, checksums } = releaseUrls(version, hostFacts.arch, releases);
    const failure = { stage: `downloading k0s ${version}`, host: target.address, advice: ADVICE };
    const download = (url: string, to: string, sha256?: string): Promise<void> =>
        target.downloadExecutable(url, to, sha256, deadline, proxyIn(inputs.environment)).catch((error: unknown) => {
            if (!(error instanceof CommandError)) throw error;
            throw new CommandError({ ...error.details, ...failure, what: `cannot download ${url}` });
        });

    const listPath = `${path}.sha256sums`;
    await download(checksums, listPath);
    const list = await target.readFile(listPath, deadline);
    await target.removeFiles([listPath], deadline);
    const sha256 = checksumOf(asset, list?.toString() ?? "");
    if (sha256 === undefined) throw new CommandError({ ...failure, what: `${checksums} does not list ${asset}` });
    await download(binary, path, sha256);
    return "downloaded from the k0s release";
}

/** `list` is the output of `sha256sum`, in text or binary mode. */
function checksumOf(name: string, list: string): string | undefined {
    return [...list.matchAll(/^([0-9a-f]{64}) [ *](\S+)/gm)].find((line) => line[2] === name)?.[1];
}
