/** Reads which manifests a controller has. Their content may be secret, and is read only to copy or to parse it. */
import { buffer } from "node:stream/consumers";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { isK0sLeader } from "../../decide/dead-nodes/controller-lease";
import type { Checksums, StackCopy, StackFile } from "../../decide/manifests/stack-facts";
import { k0sUnitOf } from "../../decide/identity/scenario";
import {
    COPY_RECORD_NAME,
    type ComponentSettings,
    isAdministratorsManifest,
    manifestNameOf,
    manifestsAmong,
    manifestsDirectory,
    stackOf,
} from "../../model/machine/manifest-files";
import type { HostFacts } from "../../model/host";
import { isRecordedAs } from "../../model/machine/recorded-files";
import { desiredSha256 } from "../../model/options/files";
import { parseJsonObject, stringify } from "../../model/raw-object";
import type { HostContext, MemberHost } from "../operation";
import { currentMarker } from "../record-operation";

export interface HostManifests {
    readonly host: MemberHost;
    readonly directory: string;
    /** The content of `COPY_RECORD_NAME`. */
    readonly record: Checksums;
    readonly files: StackCopy["files"];
    /** Those of the requested stacks whose directory exists, even if it is empty. */
    readonly stacks: readonly string[];
}

/** The names of the files in all stacks, including those that k0s generates or does not apply. */
export async function listStackFiles({ target, inputs }: HostContext, deadline: Deadline): Promise<string[]> {
    const directory = manifestsDirectory(inputs.dataDir);
    const paths = await target.assets.listFiles(directory, deadline);
    return paths
        .map((path) => path.slice(directory.length + 1))
        .filter((name) => /^[^/]+\/(?!\.pulumi-mke-)[^\r]+$/.test(name));
}

/** `config` is the cluster's k0s.yaml. `joinFlags` apply to a host that has no k0s service yet. */
export function componentSettingsOf(
    hostFacts: HostFacts,
    config: unknown,
    joinFlags: readonly string[] = [],
): ComponentSettings {
    return { flags: k0sUnitOf(hostFacts)?.args ?? joinFlags, config };
}

/** The manifests that the probe has found, without those that k0s generates on that host. */
export function listProbedManifests(hostFacts: HostFacts, config: unknown): string[] {
    const settings = componentSettingsOf(hostFacts, config);
    return (hostFacts.manifests ?? []).filter((name) => isAdministratorsManifest(name, settings));
}

/** The manifests that the host's `files` input has had, by name. */
export function listPreviouslyDeclared(host: MemberHost): string[] {
    return Object.keys(manifestsAmong({ ...host.previousFiles, ...currentMarker(host).files }, host.inputs.dataDir));
}

export async function readCopyRecord({ target, inputs }: HostContext, deadline: Deadline): Promise<Checksums> {
    const content = await target.readFile(`${manifestsDirectory(inputs.dataDir)}/${COPY_RECORD_NAME}`, deadline);
    const entries = Object.entries(parseJsonObject(content?.toString("utf8") ?? "{}"));
    return Object.fromEntries(entries.map(([name, sha256]) => [name, stringify(sha256)]));
}

/** Inspects those of the manifests in `names`, and of their stacks, that the host has. */
export async function readManifests(
    host: MemberHost,
    names: readonly string[],
    deadline: Deadline,
): Promise<HostManifests> {
    const directory = manifestsDirectory(host.inputs.dataDir);
    const paths = [...new Set([...names.map(stackOf), ...names])].map((name) => `${directory}/${name}`);
    const [found, record] = await Promise.all([
        host.target.assets.statFiles(paths, deadline),
        readCopyRecord(host, deadline),
    ]);
    const files: Record<string, StackFile> = {};
    for (const { path, sha256 } of found) {
        const name = manifestNameOf(path, host.inputs.dataDir);
        if (name !== undefined && sha256 !== undefined)
            files[name] = toStackFile(host, path, sha256, record[name] === sha256);
    }
    const stacks = found.filter(({ kind }) => kind === "directory").map(({ path }) => path.slice(directory.length + 1));
    return { host, directory, record, files, stacks };
}

function toStackFile(host: MemberHost, path: string, sha256: string, isCopy: boolean): StackFile {
    const { programFiles, previousFiles } = host;
    const { files: written = {} } = currentMarker(host);
    const hasEntry = isRecordedAs(written, path, sha256) || desiredSha256(previousFiles?.[path]) === sha256;
    const isDeclared = programFiles === undefined || path in programFiles;
    const unwrittenSource = isCopy ? "copied" : "found";
    return {
        sha256,
        // An interrupted edit has recorded the next checksum already.
        source: hasEntry && path in written ? "written" : unwrittenSource,
        ...(hasEntry && { entry: isDeclared ? "declared" : "dropped" }),
        isCurrent: desiredSha256(programFiles?.[path]) === sha256,
    };
}

/** Undefined if the host lacks the stack's directory. `leaderId` is the invocation ID of k0s's leader. */
export function copyOf(
    { host, files, stacks }: HostManifests,
    stack: string,
    leaderId?: string,
): StackCopy | undefined {
    if (!stacks.includes(stack)) return undefined;
    return {
        address: host.target.address,
        isLeader: isK0sLeader(host.hostFacts, leaderId),
        files: Object.fromEntries(Object.entries(files).filter(([name]) => stackOf(name) === stack)),
    };
}

/** A bundle of CRDs can be too large for `readFile`, and `openFile` rejects some file names. */
export async function readManifest(
    { host, directory }: HostManifests,
    name: string,
    deadline: Deadline,
): Promise<Buffer> {
    const path = `${directory}/${name}`;
    const content = await bestEffort(host.target.readFile(path, deadline));
    return content ?? buffer((await host.target.openFile(path, deadline)).content);
}
