/**
 * Checks before a join that the k0s binary can be fetched from its source. `target` is the joining host. The "helper"
 * is the existing controller through which the node joins; its k0s version and binary are the defaults.
 */
import { nothingChangedNote } from "../../basics/errors";
import { findK0sLayer } from "../../adapters/registry/k0s-artifact";
import { formatHostPort } from "../../model/addresses";
import { formatMessage } from "../../basics/message";
import { readArchitecture } from "../../adapters/local/check-file";
import { parseProxySettings } from "../../model/options/proxy";
import { RELEASES_URL } from "../../model/versions/release";
import { Deadline, waitFor } from "../../basics/deadline";
import { hostOf } from "../../cluster/cluster-view";
import type { HostOperation } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { prefetchPath } from "../files/prefetch-binary";
import { DOWNLOAD_ADVICE } from "../files/release-binary";
import {
    hasExplicitSource,
    helperBinary,
    needsOtherBuild,
    requireArchitecture,
    transferJoinBinary,
    versionMismatchError,
    isHelperCompatible,
} from "../files/stage-binary";
import { openRegistry } from "../mke/registry-access";
import { findJoinBinary, checkFlags } from "./check-flags";
import { joinVersionOf, type PreflightTarget } from "./preflight";

const STAGE = "verifying the registry";
/** Milliseconds: long enough for a registry to restart, but short enough to report a missing one quickly. */
const REGISTRY_TIMEOUT = 20_000;
const PORT_PROBE_TIMEOUT = 5_000;
const HTTPS_PORT = 443;
const HTTP_PORT = 80;
const RELEASE_FILE_NAME = /\/k0s-v[^/?]+-(amd64|arm64|arm|riscv64)(?:\?|$)/;

/** True if k0s will be downloaded, because the host does not have the wanted version yet. */
function needsDownload(operation: HostOperation): boolean {
    const { ociArtifact, downloadUrl } = operation.inputs.k0s;
    return (ociArtifact ?? downloadUrl) !== undefined && lacksBinary(operation);
}

/** The wanted version is empty in a preview that does not know the cluster. Any version may then be right. */
function lacksBinary(operation: PreflightTarget): boolean {
    const { binary } = operation.hostFacts;
    return (
        binary?.path !== operation.inputs.k0s.installPath || ![binary.version, ""].includes(joinVersionOf(operation))
    );
}

/** Refuses a local file, or a URL with the file name of a k0s release, that is for another architecture than the host. */
export async function checkSourceArchitecture(operation: PreflightTarget): Promise<void> {
    if (!lacksBinary(operation)) return;
    const { localPath, downloadUrl = "" } = operation.inputs.k0s;
    const arch = localPath === undefined ? RELEASE_FILE_NAME.exec(downloadUrl)?.[1] : await readArchitecture(localPath);
    if (arch !== undefined)
        requireArchitecture(operation, arch, localPath === undefined ? "`k0s.downloadUrl`" : "`k0s.localPath`");
}

/**
 * Checks the source of a host that specifies none, and cannot run the helper's binary. A preview only warns if the host
 * cannot connect to the release's server, because the host may have a proxy of its own.
 */
export async function checkDefaultSource(operation: HostOperation): Promise<void> {
    const { inputs, hostFacts, target, log, isDryRun } = operation;
    if (hasExplicitSource(inputs) || !lacksBinary(operation)) return;
    const { arch, host } = helperBinary(operation);
    if (!needsOtherBuild(operation)) {
        requireArchitecture(operation, arch, `the k0s binary on ${host.address}`);
        return;
    }
    if (isDryRun !== true || parseProxySettings(inputs.environment) !== undefined) return;
    const server = hostOf(RELEASES_URL);
    const state = await target.probePort(server, HTTPS_PORT, Deadline.after(PORT_PROBE_TIMEOUT));
    if (state === "open") return;
    const what = `the host must download k0s for ${hostFacts.arch}, but its connection to ${server} is ${state}`;
    log.warn(formatMessage({ what, advice: DOWNLOAD_ADVICE }));
}

/**
 * True if the join must fetch k0s from an untested source: the binary is not on the host, and cannot be copied from an
 * existing controller.
 */
export function usesUntestedSource(operation: HostOperation): boolean {
    const canCopyFromHelper = !hasExplicitSource(operation.inputs) && isHelperCompatible(operation);
    return operation.prefetchedBinaryPath === undefined && lacksBinary(operation) && !canCopyFromHelper;
}

/**
 * Fetches k0s to the host as a test, because only a complete transfer validates a URL or a checksum. This runs before
 * an old node is removed to make room for the join. The copy is not kept, because resetting the host would delete it.
 */
export const testBinaryTransfer = stage(
    "verifying the k0s source",
    ({ timeouts }) => timeouts.binary,
    async (operation: HostOperation, deadline: Deadline) => {
        const { inputs, target } = operation;
        const path = prefetchPath(inputs);
        await transferJoinBinary(operation, path, deadline);
        const desiredVersion = joinVersionOf(operation);
        try {
            const actualVersion = await target.k0sVersion(path, deadline);
            if (actualVersion !== desiredVersion) throw versionMismatchError(operation, actualVersion, desiredVersion);
            if (findJoinBinary(operation) === undefined)
                await checkFlags(operation, { host: target, pathOf: () => path });
        } finally {
            await target.removeFiles([path], deadline);
        }
        return desiredVersion;
    },
);

/**
 * Verifies that `k0s.ociArtifact` exists and has a binary for the host (MKE 4 "Add nodes", "Registry verification").
 * That check runs locally, because this process fetches the artifact. For `k0s.downloadUrl`, which the host fetches
 * itself, only the host's connection is tested, and a failure is merely logged, because the host may use a proxy.
 */
export const verifySource = onlyIf(
    needsDownload,
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
        const { ociArtifact, downloadUrl } = operation.inputs.k0s;
        if (ociArtifact !== undefined) return verifyArtifact(operation, ociArtifact, deadline);
        return downloadUrl === undefined ? undefined : probeDownloadServer(operation, downloadUrl, deadline);
    }),
);

async function verifyArtifact(operation: HostOperation, artifact: string, deadline: Deadline): Promise<string> {
    const { registry, reference } = await openRegistry(operation, artifact, STAGE);
    return waitFor<string>({
        stage: STAGE,
        host: operation.inputs.host,
        deadline: deadline.within(REGISTRY_TIMEOUT),
        advice: nothingChangedNote(operation.wasAlreadyChanged),
        poll: async () => {
            const { digest } = await findK0sLayer(registry, reference, operation.hostFacts.arch, deadline);
            return { done: digest };
        },
    });
}

async function probeDownloadServer(
    { target }: HostOperation,
    downloadUrl: string,
    deadline: Deadline,
): Promise<string> {
    const { port: explicitPort, protocol } = new URL(downloadUrl);
    const host = hostOf(downloadUrl);
    const defaultPort = protocol === "https:" ? HTTPS_PORT : HTTP_PORT;
    const port = explicitPort === "" ? defaultPort : Number(explicitPort);
    const server = formatHostPort({ host, port });
    const portState = await target.probePort(host, port, deadline.within(PORT_PROBE_TIMEOUT));
    return portState === "open" ? `${server} is open` : `${server} is ${portState}; trying the download anyway`;
}
