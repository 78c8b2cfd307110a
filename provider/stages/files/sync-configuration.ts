import type { FileFacts, OwnedPath } from "../../adapters/host/material";
import { configForJoiner } from "../../adapters/k0s/config";
import { type FileReference, filesNamedIn, isCreatedByK0s, referencesIn } from "../../adapters/k0s/references";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import type { Topic } from "../../basics/topics";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { counted } from "../../basics/text";
import { refuseEtcdLeftovers, refuseLostConfiguration, logConfigurationNotes } from "./configuration-notes";
import type { HostOperation, Installation } from "../operation";
import {
    type FileOnBothHosts,
    type CopyPlan,
    isOurs,
    inspectBothHosts,
    missingDirectories,
    type PlannedFile,
    putCopies,
    readOnHelper,
} from "./copy-files";
import { filesForK0s, refuseUnknownOwners } from "./owners";
import { answer, nothingToDo, onlyIf, stage } from "../stage";
import { COMMAND_SECONDS, CHECK_SECONDS } from "../timing";

const STAGE = "checking configuration files";
/** Matches a numeric owner, which means that the host has no such user. */
const IS_NUMBER = /^\d+$/;
const TOPIC: Topic = "configuration-files";

/** The paths that the configuration refers to, grouped by the action they need. */
interface Findings {
    readonly copy: PlannedFile[];
    /** Directories that the configuration refers to directly. */
    readonly directories: OwnedPath[];
    /** Existing paths whose owner no longer exists on the host, such as the logs of a removed node. */
    readonly orphans: OwnedPath[];
    /** Paths whose parent directories must exist. */
    readonly needed: string[];
    readonly missing: FileReference[];
    readonly different: FileReference[];
}

/** The context and accumulated findings of one scan of a configuration's files. */
interface Survey {
    readonly operation: HostOperation;
    /**
     * Paths from this node's own `k0sConfig`. Such a file may differ from that on the helper (the existing controller
     * that files are copied from).
     */
    readonly ownConfigPaths: ReadonlySet<string>;
    readonly found: Findings;
    readonly deadline: Deadline;
}

/**
 * Plans which files a joining controller must copy from the helper controller: those that its k0s.yaml refers to,
 * directly or indirectly (MKE 4 "Add nodes", "Control plane configuration sync"; safety.md 17). Changes nothing.
 * Refuses if a file exists on neither host, would overwrite a different unmanaged file, or has an owner that the target
 * lacks.
 */
export const planConfiguration = stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    refuseLostConfiguration(operation, STAGE);
    await refuseEtcdLeftovers(operation, STAGE, deadline);
    const { references, ownConfigPaths } = referencesOf(operation);
    const found: Findings = { copy: [], directories: [], orphans: [], needed: [], missing: [], different: [] };
    const survey = { operation, ownConfigPaths, found, deadline };
    const seen = new Map<string, FileOnBothHosts>();
    let next = references;
    while (next.length > 0) {
        const inspected = await inspectBothHosts(
            operation,
            next.map(({ path }) => path),
            deadline,
        );
        inspected.forEach((sides, path) => seen.set(path, sides));
        const inner: FileReference[] = [];
        for (const reference of next) {
            const content = await planReference(survey, reference, inspected);
            if (content !== undefined) inner.push(...filesNamedIn(reference.path, content.toString("utf8")));
        }
        next = inner.filter(
            ({ path }, index) =>
                !seen.has(path) &&
                !needsNoCopy(path, operation) &&
                inner.findIndex((other) => other.path === path) === index,
        );
    }
    refuseUnusable(operation, found);
    const plan = {
        files: found.copy,
        orphans: found.orphans,
        directories: uniqueDirectories([...missingDirectories(operation, found.needed, seen), ...found.directories]),
    };
    await refuseUnknownOwners(operation, [...plan.files, ...plan.directories, ...plan.orphans], STAGE, deadline);
    logConfigurationNotes(operation);
    return answer(plan);
});

export const syncConfiguration = stage(
    "copying configuration files",
    COMMAND_SECONDS,
    async (operation: HostOperation, plan: CopyPlan, deadline: Deadline) => {
        const copied = await putCopies(operation, plan, deadline);
        if (copied === 0) return nothingToDo("nothing to copy");
        return `${counted(copied, "file")} copied from ${operation.cluster.helper.address}`;
    },
);

/** Sets the files' owners once `k0s install` has created its users, so that the API server can read them. */
export const setFileOwners = onlyIf(
    (operation: Installation, plan: CopyPlan) => !isEmpty(plan) || filesForK0s(operation).length > 0,
    stage(
        "setting file ownership",
        COMMAND_SECONDS,
        async (operation: Installation, plan: CopyPlan, deadline: Deadline) => {
            const copied = [...plan.directories, ...plan.files, ...plan.orphans];
            await operation.target.material.own([...copied, ...filesForK0s(operation)], deadline);
        },
    ),
);

function isEmpty({ files, directories, orphans }: CopyPlan): boolean {
    return files.length + directories.length + orphans.length === 0;
}

function referencesOf({
    cluster,
    inputs,
    peerAddress,
}: HostOperation): Pick<Survey, "ownConfigPaths"> & { readonly references: readonly FileReference[] } {
    const config = parseK0sYaml(configForJoiner(cluster.config, { address: peerAddress }, inputs.k0sConfig));
    return {
        references: referencesIn(config).filter(({ path }) => !needsNoCopy(path, { inputs })),
        ownConfigPaths: new Set(referencesIn(inputs.k0sConfig).map(({ path }) => path)),
    };
}

/** True if the file needs no copy: k0s generates it, or the `files` input provides it before k0s is installed. */
function needsNoCopy(path: string, { inputs }: Pick<HostOperation, "inputs">): boolean {
    return isCreatedByK0s(path, inputs.dataDir) || path in inputs.files;
}

/** Adds one path to the findings. Returns the file's future content, which may refer to further files. */
async function planReference(
    survey: Survey,
    reference: FileReference,
    seen: ReadonlyMap<string, FileOnBothHosts>,
): Promise<Buffer | undefined> {
    const { operation, ownConfigPaths, found, deadline } = survey;
    const { path, use } = reference;
    // k0s generated the file in the helper's data directory, but this node uses a different directory.
    if (isCreatedByK0s(path, operation.cluster.helperFacts.dataDir)) {
        found.missing.push(reference);
        return undefined;
    }
    const sides = seen.get(path);
    if (sides === undefined) return undefined;
    if (use === "output") {
        planOutput(path, seen, found);
        planEmptyLog(survey, path, sides);
        return undefined;
    }
    const { helper, target } = sides;
    if (target.kind === "directory" || target.kind === "other") {
        if (helper.kind === "file" && !ownConfigPaths.has(path)) found.different.push(reference);
        return undefined;
    }
    if (keepsExistingFile(survey, path, sides)) return operation.target.readFile(path, deadline);
    if (helper.kind === "file") return planFile(survey, reference, sides);
    planNonFile(reference, helper, seen, found);
    return undefined;
}

/**
 * The target keeps its existing file if the helper has none, or if the node's own `k0sConfig` refers to that unmanaged
 * file.
 */
function keepsExistingFile(
    { operation, ownConfigPaths }: Survey,
    path: string,
    { helper, target }: FileOnBothHosts,
): boolean {
    if (target.kind !== "file") return false;
    return helper.kind !== "file" || (ownConfigPaths.has(path) && !isOurs(operation, path));
}

async function planFile(
    { operation, found, deadline }: Survey,
    reference: FileReference,
    { helper, target }: FileOnBothHosts,
): Promise<Buffer | undefined> {
    const { path } = reference;
    const content = await readOnHelper(operation, STAGE, path, deadline);
    const { mode, user, group } = helper;
    const isIdentical = target.kind === "file" && target.sha256 === helper.sha256;
    const isManaged = isOurs(operation, path);
    if (target.kind === "file" && !isIdentical && !isManaged) found.different.push(reference);
    else if (!isIdentical || isManaged) {
        found.needed.push(path);
        found.copy.push({ path, mode, user, group, content: isIdentical ? undefined : content });
    }
    return content;
}

/** Handles a path that is a regular file on neither host. */
function planNonFile(
    reference: FileReference,
    helper: FileFacts,
    seen: ReadonlyMap<string, FileOnBothHosts>,
    found: Findings,
): void {
    const { path, use } = reference;
    // A socket or a device is created by another service, and cannot be copied.
    if (helper.kind === "other") return;
    if (helper.kind === "directory") found.directories.push(helper);
    const isNeeded = helper.kind === "directory" || (use === "unknown" && hasDirectory(path, seen));
    if (isNeeded) found.needed.push(path);
    // A file must exist only if a component is known to read it. Any other value may merely resemble a path, since the
    // helper runs without such a file.
    else if (use === "input") found.missing.push(reference);
}

/**
 * Ensures that the directory of an output, such as an audit log, exists and has a valid owner. A removal keeps logs but
 * deletes k0s's users, which may get other UIDs next time. An API server that cannot append to its audit log does not
 * start.
 */
function planOutput(path: string, seen: ReadonlyMap<string, FileOnBothHosts>, found: Findings): void {
    found.needed.push(path);
    for (const at of [directoryOf(path), path]) {
        const { helper, target } = seen.get(at) ?? {};
        if (helper === undefined || target === undefined || helper.kind === "absent") continue;
        const isOrphan = target.kind !== "absent" && IS_NUMBER.test(target.user) && !IS_NUMBER.test(helper.user);
        if (isOrphan) found.orphans.push({ ...helper, mode: target.mode });
    }
}

/**
 * Plans an empty file for a log that lies directly in the data directory. Only root can create files there, and an API
 * server that cannot open its audit log does not start.
 */
function planEmptyLog({ operation, found }: Survey, path: string, { helper, target }: FileOnBothHosts): void {
    if (directoryOf(path) !== operation.inputs.dataDir || helper.kind !== "file") return;
    const isMissing = target.kind === "absent";
    if (!isMissing && !isOurs(operation, path)) return;
    const { mode, user, group } = helper;
    found.copy.push({ path, mode, user, group, content: isMissing ? Buffer.alloc(0) : undefined });
}

/**
 * True if the path's directory exists on the helper. A missing file of unknown purpose is then assumed to be an output.
 */
function hasDirectory(path: string, seen: ReadonlyMap<string, FileOnBothHosts>): boolean {
    return seen.get(directoryOf(path))?.helper.kind === "directory";
}

function directoryOf(path: string): string {
    return path.slice(0, path.lastIndexOf("/"));
}

function refuseUnusable({ target, cluster, wasAlreadyChanged }: HostOperation, { missing, different }: Findings): void {
    const named = (references: readonly FileReference[]): string =>
        references.map(({ path, from }) => `${path} (${from})`).join(", ");
    if (missing.length > 0) {
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: `the configuration refers to files that exist neither on this host nor on ${cluster.helper.address}: ${named(missing)}`,
            advice: [
                "Create them on this host or remove the references from the configuration.",
                unchanged(wasAlreadyChanged),
            ],
            topic: TOPIC,
        });
    }
    if (different.length > 0) {
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: `files on the host differ from those on ${cluster.helper.address}, and pulumi-mke did not create them: ${named(different)}`,
            advice: [
                "Remove them, make them identical, or use other paths in `k0sConfig`.",
                unchanged(wasAlreadyChanged),
            ],
            topic: TOPIC,
        });
    }
}

function uniqueDirectories(directories: readonly OwnedPath[]): OwnedPath[] {
    const first = new Map<string, OwnedPath>();
    for (const directory of directories) if (!first.has(directory.path)) first.set(directory.path, directory);
    return [...first.values()].sort((a, b) => a.path.split("/").length - b.path.split("/").length);
}
