import type { Host } from "../../adapters/host";
import { readShared } from "../../adapters/local/shared-file";
import { findK0sLayer, openK0s } from "../../adapters/registry/k0s-artifact";
import type { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { CommandError, RefusedError } from "../../basics/errors";
import { copyFromHelper } from "../../cluster/lent-file";
import { refuseOtherArchitecture } from "../../decide/host/architecture";
import type { NodeInputs } from "../../model/inputs";
import { proxyIn } from "../../model/proxy";
import type { HostOperation, Machine } from "../operation";
import { openRegistry, type RegistryUser } from "../mke/registry-access";
import { milestone, nothingToDo, type Outcome } from "../stage";
import { downloadRelease } from "./release-binary";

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
export const stageBinary = milestone(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    (operation: HostOperation, deadline: Deadline) => {
        const { inputs, target, cluster, prefetched } = operation;
        const wanted = inputs.k0s.version ?? cluster.helperFacts.k0sVersion;
        return ensureBinary(operation, wanted, deadline, async (path) => {
            if (prefetched === undefined || (await target.k0sVersion(prefetched, deadline)) !== wanted) {
                return putJoinBinary(operation, path, deadline);
            }
            await target.moveFile(prefetched, path, deadline);
            return "copied in advance";
        });
    },
);

/**
 * Writes the binary for a join. If the `upgrade` input is set and the helper has another version or architecture, the
 * default source is the official k0s release.
 */
export function putJoinBinary(operation: HostOperation, path: string, deadline: Deadline): Promise<string> {
    const { inputs, hostFacts } = operation;
    const source = helperBinary(operation);
    const { version = source.version } = inputs.k0s;
    const fits = source.version === version && source.arch === hostFacts.arch;
    return putBinary(operation, path, deadline, () => {
        if (fits || inputs.upgrade === undefined) return copyFrom(source, operation, path, deadline);
        return downloadRelease(operation, version, path, deadline).catch((error: unknown) => {
            // If `k0s.version` is unset, `withJoinVersion` has dropped the configured version and source as too new for
            // the controllers. The usual advice, to specify a source, would not help.
            if (!(error instanceof CommandError) || inputs.k0s.version !== undefined) throw error;
            throw new CommandError({ ...error.details, advice: UPGRADE_CONTROLLERS_FIRST });
        });
    });
}

/** Stages the binary of the first controller, whose default source is the official release. */
export const stageFirstBinary = milestone(
    STAGE,
    ({ timeouts }) => timeouts.binary,
    (machine: Machine, version: string, deadline: Deadline) => {
        const { inputs, target, hostFacts } = machine;
        return ensureBinary(machine, version, deadline, (path) =>
            putBinary({ inputs, target, hostFacts }, path, deadline, () =>
                downloadRelease(machine, version, path, deadline),
            ),
        );
    },
);

async function ensureBinary(
    machine: Machine,
    wanted: string,
    deadline: Deadline,
    put: (path: string) => Promise<string>,
): Promise<Outcome> {
    const { inputs, target, progress } = machine;
    const path = inputs.k0s.installPath;
    if ((await target.k0sVersion(path, deadline)) === wanted) return nothingToDo(`${wanted} is already installed`);
    const source = await put(path);
    progress.installedBinary = true;
    const found = await target.k0sVersion(path, deadline);
    if (found !== wanted) throw wrongVersion(machine, found, wanted);
    return `${wanted} ${source}`;
}

/** A host that receives a binary. No lock is needed. */
export type Receiver = RegistryUser & Pick<Machine, "target" | "hostFacts">;

/**
 * Writes the binary from the source that the inputs specify, or calls `fallback` if they specify none. Returns a
 * description of the source, for the log.
 */
export async function putBinary(
    operation: Receiver,
    path: string,
    deadline: Deadline,
    fallback: () => Promise<string>,
): Promise<string> {
    const { localPath, downloadUrl, ociArtifact, sha256 } = operation.inputs.k0s;
    if (localPath !== undefined) return putLocalFile(operation, localPath, path, deadline);
    if (downloadUrl !== undefined) {
        await operation.target.downloadExecutable(
            downloadUrl,
            path,
            sha256,
            deadline,
            proxyIn(operation.inputs.environment),
        );
        return "downloaded";
    }
    if (ociArtifact !== undefined) return putArtifact(operation, ociArtifact, path, deadline);
    return fallback();
}

async function putLocalFile(
    { target, inputs }: Receiver,
    localPath: string,
    path: string,
    deadline: Deadline,
): Promise<string> {
    const { sha256 } = inputs.k0s;
    await readShared(localPath, STAGE, ({ size, content }) =>
        target.putExecutable(path, content, { size, ...defined({ sha256 }) }, deadline),
    );
    return "from a local file";
}

/** Streams the binary through this process, so that the registry credentials never reach the host. */
async function putArtifact(operation: Receiver, artifact: string, path: string, deadline: Deadline): Promise<string> {
    const { registry, reference } = await openRegistry(operation, artifact, STAGE);
    const layer = await findK0sLayer(registry, reference, operation.hostFacts.arch, deadline);
    const { content, ...expected } = await openK0s(registry, reference, layer, deadline);
    await operation.target.putExecutable(path, content, expected, deadline);
    return `from ${reference.registry}`;
}

export function hasOwnSource({ k0s }: NodeInputs): boolean {
    return (k0s.localPath ?? k0s.downloadUrl ?? k0s.ociArtifact) !== undefined;
}

/** A k0s binary on a controller, for nodes whose inputs specify no source. */
export interface BinarySource {
    readonly host: Host;
    readonly path: string;
    readonly version: string;
    readonly arch: string;
}

export function helperBinary({ cluster: { helper, helperFacts } }: Pick<HostOperation, "cluster">): BinarySource {
    return { host: helper, path: helperFacts.k0sPath, version: helperFacts.k0sVersion, arch: helperFacts.arch };
}

export async function copyFrom(
    source: BinarySource,
    { target, hostFacts }: Receiver,
    path: string,
    deadline: Deadline,
): Promise<string> {
    const {
        arch,
        host: { address },
    } = source;
    const refusal = refuseOtherArchitecture(hostFacts, { address, arch });
    if (refusal !== undefined)
        throw new RefusedError({ stage: STAGE, host: target.address, what: refusal.what, advice: refusal.advice });
    await copyFromHelper(source.host, source.path, { stage: STAGE, deadline }, ({ content, size, sha256 }) =>
        target.putExecutable(path, content, { size, ...defined({ sha256 }) }, deadline),
    );
    return `copied from ${address}`;
}

export function wrongVersion({ target, inputs }: Receiver, found: string | undefined, wanted: string): CommandError {
    return new CommandError({
        stage: STAGE,
        host: target.address,
        what: `${inputs.k0s.installPath} is ${found ?? "not a working k0s binary"}, wanted ${wanted}`,
        advice: "Make `k0s.version` and the binary source agree, or drop `k0s.version` to use the cluster's version.",
    });
}
