import type { Deadline } from "../../basics/deadline";
import { CommandError, isFailure } from "../../basics/errors";
import type { Host } from "../../adapters/host";
import type { NodeInputs } from "../../model/inputs";
import { parseProxySettings } from "../../model/options/proxy";
import { RELEASES_URL, releaseUrls } from "../../model/versions/release";

export const DOWNLOAD_ADVICE =
    "Check that `k0s.version` is a k0s release and that the host can reach github.com, if necessary through `HTTPS_PROXY` " +
    "in `environment`.\nOr specify `k0s.downloadUrl`, `k0s.localPath` or `k0s.ociArtifact`.";

interface DownloadTarget {
    readonly target: Host;
    readonly hostFacts: { readonly arch: string };
    readonly inputs: Pick<NodeInputs, "environment">;
}

/** Downloads an official k0s release on the host. Writes `path` only if the binary has the published checksum. */
export async function downloadRelease(
    { target, hostFacts, inputs }: DownloadTarget,
    version: string,
    path: string,
    deadline: Deadline,
    baseUrl: string = RELEASES_URL,
): Promise<string> {
    const { asset, binary, checksums } = releaseUrls(version, hostFacts.arch, baseUrl);
    const errorDetails = { stage: `downloading k0s ${version}`, host: target.address, advice: DOWNLOAD_ADVICE };
    const download = (url: string, destination: string, sha256?: string): Promise<void> =>
        target
            .downloadExecutable(url, destination, sha256, deadline, parseProxySettings(inputs.environment))
            .catch((error: unknown) => {
                if (!isFailure(error, "command-failed")) throw error;
                throw new CommandError({ ...error.details, ...errorDetails, what: `cannot download ${url}` });
            });

    const checksumListPath = `${path}.sha256sums`;
    await download(checksums, checksumListPath);
    const checksumList = await target.readFile(checksumListPath, deadline);
    await target.removeFiles([checksumListPath], deadline);
    const sha256 = findChecksum(asset, checksumList?.toString() ?? "");
    if (sha256 === undefined) throw new CommandError({ ...errorDetails, what: `${checksums} does not list ${asset}` });
    await download(binary, path, sha256);
    return "downloaded from the k0s release";
}

/** `checksumList` is the output of `sha256sum`, in text or binary mode. */
function findChecksum(name: string, checksumList: string): string | undefined {
    return checksumList.matchAll(/^([0-9a-f]{64}) [ *](\S+)/gm).find((line) => line[2] === name)?.[1];
}
