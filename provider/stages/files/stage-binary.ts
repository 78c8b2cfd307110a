import type { Host } from "../../adapters/host";
import { withSharedFile } from "../../adapters/local/shared-file";
import { findK0sLayer, openK0s } from "../../adapters/registry/k0s-artifact";
import type { Deadline } from "../../basics/deadline";
import type { HeadStart } from "../../basics/head-start";
import { omitUndefined } from "../../basics/omit-undefined";
import { CommandError, isFailure, RefusedError } from "../../basics/errors";
import { copyFromHelper } from "../../cluster/copy-from-helper";
import { refuseOtherArchitecture } from "../../decide/host/architecture";
import type { NodeInputs } from "../../model/inputs";
import { parseProxySettings } from "../../model/options/proxy";
import { hasMke, type HostOperation, type HostContext } from "../operation";
import { openRegistry, type RegistryContext } from "../mke/registry-access";
import { loggedStage, nothingToDo, type Outcome } from "../stage";
import { downloadRelease } from "./release-binary";
import { joinVersionOf } from "../checks/preflight";
import { retryingTransfer } from "../../basics/retry";

const STAGE = "staging k0s";

const UPGRADE_CONTROLLERS_FIRST =
    "A worker cannot be a minor version ahead of the controllers, and their binary is for another architecture. " +
    "Leave this worker out of the program until all controllers are upgraded.";

/**
 * How many hosts one operation copies the binary to at a time. The limit leaves each copy enough bandwidth to finish
 * within `timeouts.binary`.
 */
export const PARALLEL_COPIES = 10;

/**
 * Installs the k0s binary, unless the host already has the wanted version. The default version is that of the helper:
 * the existing controller through which the node joins. Uses the first available source: `localPath`, `downloadUrl`,
 * `ociArtifact`, or a copy from the helper. The last two are streamed through this process.
 */
export const installJoinBinary = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    (operation: HostOperation, deadline: Deadline) => {
        const { target, prefetchedBinaryPath } = operation;
        const desiredVersion = joinVersionOf(operation);
        return ensureBinary(operation, desiredVersion, deadline, async (path) => {
            const isPrefetched =
                prefetchedBinaryPath !== undefined &&
                (await target.k0sVersion(prefetchedBinaryPath, deadline)) === desiredVersion;
            if (!isPrefetched) return transferJoinBinary(operation, path, deadline);
            await target.moveFile(prefetchedBinaryPath, path, deadline);
            return "copied in advance";
        });
    },
);

/**
 * Writes the binary for a join. The default source is the official k0s release if the helper has another architecture,
 * or if it has another version and the node may be upgraded.
 */
export function transferJoinBinary(operation: HostOperation, path: string, deadline: Deadline): Promise<string> {
    const { inputs } = operation;
    return transferBinary(operation, path, deadline, () => {
        const isUpgrade = (inputs.upgrade ?? inputs.targetVersion) !== undefined && !isHelperCompatible(operation);
        if (!isUpgrade && !needsOtherBuild(operation))
            return copyBinaryFrom(helperBinary(operation), operation, path, deadline);
        return downloadRelease(operation, joinVersionOf(operation), path, deadline).catch((error: unknown) => {
            // If `k0s.version` is unset, `withJoinVersion` has dropped the configured version and source as too new for
            // the controllers. The usual advice, to specify a source, would not help.
            const wasDropped = isUpgrade && inputs.upgrade !== "never" && inputs.k0s.version === undefined;
            if (!isFailure(error, "command-failed") || !wasDropped) throw error;
            throw new CommandError({ ...error.details, advice: UPGRADE_CONTROLLERS_FIRST });
        });
    });
}

/** Stages the binary of the first controller, whose default source is the official release. */
export const stageBootstrapBinary = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    (machine: HostContext, version: string, deadline: Deadline) => {
        const { inputs, target, hostFacts } = machine;
        return ensureBinary(machine, version, deadline, (path) =>
            transferBinary({ inputs, target, hostFacts }, path, deadline, () =>
                downloadRelease(machine, version, path, deadline),
            ),
        );
    },
);

async function ensureBinary(
    machine: HostContext,
    desiredVersion: string,
    deadline: Deadline,
    write: (path: string) => Promise<string>,
): Promise<Outcome> {
    const { inputs, target, progress } = machine;
    const path = inputs.k0s.installPath;
    if ((await target.k0sVersion(path, deadline)) === desiredVersion)
        return nothingToDo(`${desiredVersion} is already installed`);
    const sourceDescription = await write(path);
    progress.installedBinary = true;
    const actualVersion = await target.k0sVersion(path, deadline);
    if (actualVersion !== desiredVersion) throw versionMismatchError(machine, actualVersion, desiredVersion);
    return `${desiredVersion} ${sourceDescription}`;
}

/** A host that receives a binary. No lock is needed. */
export interface BinaryTarget extends RegistryContext, Pick<HostContext, "target" | "hostFacts"> {
    /** Orders this upload among those to other hosts. */
    readonly uploads?: HeadStart;
}

function upload({ target, uploads }: BinaryTarget, ...args: Parameters<Host["putExecutable"]>): Promise<void> {
    const [, content] = args;
    // A download may fail while the upload waits for its turn. Reading the stream then reports the error.
    content.on("error", () => undefined);
    const put = (): Promise<void> => target.putExecutable(...args);
    return uploads?.run(put) ?? put();
}

/**
 * Writes the binary from the source that the inputs specify, or calls `fallback` if they specify none. Returns a
 * description of the source, for the log.
 */
export function transferBinary(
    operation: BinaryTarget,
    path: string,
    deadline: Deadline,
    fallback: () => Promise<string>,
): Promise<string> {
    return retryingTransfer(deadline, () => transferBinaryOnce(operation, path, deadline, fallback));
}

async function transferBinaryOnce(
    operation: BinaryTarget,
    path: string,
    deadline: Deadline,
    fallback: () => Promise<string>,
): Promise<string> {
    const { localPath, downloadUrl, ociArtifact, sha256 } = operation.inputs.k0s;
    if (localPath !== undefined) {
        await withSharedFile(localPath, STAGE, ({ size, content }) =>
            upload(operation, path, content, { size, ...omitUndefined({ sha256 }) }, deadline),
        );
        return "from a local file";
    }
    if (downloadUrl !== undefined) {
        await operation.target.downloadExecutable(
            downloadUrl,
            path,
            sha256,
            deadline,
            parseProxySettings(operation.inputs.environment),
        );
        return "downloaded";
    }
    if (ociArtifact !== undefined) return uploadOciBinary(operation, ociArtifact, path, deadline);
    return fallback();
}

/** Streams the binary through this process, so that the registry credentials never reach the host. */
async function uploadOciBinary(
    operation: BinaryTarget,
    artifact: string,
    path: string,
    deadline: Deadline,
): Promise<string> {
    const { registry, reference } = await openRegistry(operation, artifact, STAGE);
    const layer = await findK0sLayer(registry, reference, operation.hostFacts.arch, deadline);
    const { content, ...expected } = await openK0s(registry, reference, layer, deadline);
    await upload(operation, path, content, expected, deadline);
    return `from ${reference.registry}`;
}

export function hasExplicitSource({ k0s }: NodeInputs): boolean {
    return (k0s.localPath ?? k0s.downloadUrl ?? k0s.ociArtifact) !== undefined;
}

/** A k0s binary on a controller, for nodes whose inputs specify no source. */
export interface BinarySource {
    readonly host: Host;
    readonly version: string;
    readonly arch: string;
    /** The path of a running k0s can change with each restart. */
    readonly pathOf: (deadline: Deadline) => string | Promise<string>;
}

export function helperBinary({ cluster }: Pick<HostOperation, "cluster">): BinarySource {
    const { helperController, helperControllerFacts } = cluster;
    return {
        host: helperController,
        version: helperControllerFacts.k0sVersion,
        arch: helperControllerFacts.arch,
        pathOf: (deadline) => cluster.locateBinary(deadline),
    };
}

export function isHelperCompatible(operation: HostOperation): boolean {
    const { version, arch } = helperBinary(operation);
    return version === joinVersionOf(operation) && arch === operation.hostFacts.arch;
}

/** True if the official release stands in for the helper's binary of another architecture. MKE supplies its own k0s. */
export function needsOtherBuild(operation: HostOperation): boolean {
    return helperBinary(operation).arch !== operation.hostFacts.arch && !hasMke(operation);
}

export async function copyBinaryFrom(
    source: BinarySource,
    receiver: BinaryTarget,
    path: string,
    deadline: Deadline,
): Promise<string> {
    const { address } = source.host;
    requireArchitecture(receiver, source.arch, `the k0s binary on ${address}`);
    const sourcePath = await source.pathOf(deadline);
    await copyFromHelper(source.host, sourcePath, { stage: STAGE, deadline }, ({ content, size, sha256 }) =>
        upload(receiver, path, content, { size, ...omitUndefined({ sha256 }) }, deadline),
    );
    return `copied from ${address}`;
}

/** `source` names a binary for `arch`. */
export function requireArchitecture(
    { target, hostFacts }: Pick<HostContext, "target" | "hostFacts">,
    arch: string,
    source: string,
): void {
    const refusal = refuseOtherArchitecture(hostFacts, arch, source);
    if (refusal !== undefined)
        throw new RefusedError({ ...refusal, stage: STAGE, host: target.address, isFinal: true });
}

export function versionMismatchError(
    { target, inputs }: BinaryTarget,
    actualVersion: string | undefined,
    desiredVersion: string,
): CommandError {
    return new CommandError({
        stage: STAGE,
        host: target.address,
        what: `${inputs.k0s.installPath} is ${actualVersion ?? "not a working k0s binary"}, wanted ${desiredVersion}`,
        advice: "Make `k0s.version` and the binary source agree, or drop `k0s.version` to use the cluster's version.",
    });
}
