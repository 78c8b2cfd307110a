/** Reads which manifests a controller has. Their content may be secret, and is read only to copy or to parse it. */
import { buffer } from "node:stream/consumers";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { isK0sLeader } from "../../decide/dead-nodes/controller-lease";
import type { Checksums, StackCopy, StackFile } from "../../decide/manifests/plan-stack";
import {
    COPY_RECORD_NAME,
    isGeneratedByK0s,
    manifestNameOf,
    manifestsDirectory,
    stackOf,
} from "../../model/machine/manifest-files";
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

export function isAdministratorsManifest(name: string): boolean {
    return name.endsWith(".yaml") && !isGeneratedByK0s(name);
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
            files[name] = {
                sha256,
                origin: originOf(host, path, sha256, record[name] === sha256),
                isCurrent: desiredSha256(host.programFiles?.[path]) === sha256,
            };
    }
    const stacks = found.filter(({ kind }) => kind === "directory").map(({ path }) => path.slice(directory.length + 1));
    return { host, directory, record, files, stacks };
}

function originOf(host: MemberHost, path: string, sha256: string, isCopy: boolean): StackFile["origin"] {
    const isWritten = isRecordedAs(currentMarker(host).files, path, sha256);
    if (isWritten || desiredSha256(host.previousFiles?.[path]) === sha256)
        return host.programFiles === undefined || path in host.programFiles ? "declared" : "dropped";
    return isCopy ? "copy" : "administrator";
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
