/**
 * A joining controller (the "target") derives its k0s.yaml from that of an existing controller (the "helper"). The
 * configuration may refer to local files, such as an audit policy, without which the API server cannot start. These
 * stages copy such files from the helper (MKE 4 "Add nodes", "Control plane configuration sync"; safety.md 17).
 *
 * A file on the target is "managed" if pulumi-mke created it. Only managed files may be overwritten.
 *
 * A reference's `use` is "input" if a component reads the path, and "output" if a component writes it, as with a log.
 * It is "unknown" if the name of the component's argument suggests neither.
 */
import type { FileFacts, PathPermissions } from "../../adapters/host/host-assets";
import { configForJoiner } from "../../adapters/k0s/config";
import { findNestedFileReferences, isCreatedByK0s, controllerReferencesIn } from "../../adapters/k0s/file-references";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import type { Topic } from "../../basics/topics";
import type { Deadline } from "../../basics/deadline";
import { formatCount } from "../../basics/text";
import type { FileReference } from "../../model/host";
import { refuseEtcdLeftovers, refuseLostConfiguration, logConfigurationNotes } from "./configuration-notes";
import { type HostOperation, type InstallContext, declarerOf } from "../operation";
import {
    type FileOnBothHosts,
    type CopyPlan,
    isManagedFile,
    inspectBothHosts,
    findMissingDirectories,
    type PlannedFile,
    writeCopiedFiles,
    readOnHelper,
} from "./copy-files";
import { filesOwnedByK0sUsers, refuseUnknownOwners } from "./owners";
import { stageValue, nothingToDo, onlyIf, stage } from "../stage";
import { COMMAND_SECONDS, CHECK_SECONDS } from "../timing";
import { hostRefusal } from "../refusal";
import { describeReferences } from "./files-in-use";

const STAGE = "checking configuration files";
/** Matches a numeric owner, which means that the host has no such user. */
const NUMERIC_OWNER = /^\d+$/;
const TOPIC: Topic = "configuration-files";

/** The paths that the configuration refers to, grouped by the action they need. */
interface Findings {
    readonly filesToCopy: PlannedFile[];
    /** Directories that the configuration refers to directly. */
    readonly directories: PathPermissions[];
    /** Existing paths whose owner no longer exists on the host, such as the logs of a removed node. */
    readonly ownerlessPaths: PathPermissions[];
    /** Paths whose parent directories must exist. */
    readonly pathsNeedingParents: string[];
    /** Required files that the target lacks and that cannot be copied. */
    readonly missing: FileReference[];
    /** Paths at which the target has something that differs from the helper's file and must not be overwritten. */
    readonly conflicting: FileReference[];
}

/** The context and accumulated findings of one scan of a configuration's files. */
interface FileScan {
    readonly operation: HostOperation;
    /** Paths from the target's own `k0sConfig` input. These files may differ from those on the helper. */
    readonly ownConfigPaths: ReadonlySet<string>;
    readonly findings: Findings;
    readonly deadline: Deadline;
}

/**
 * Plans which files to copy, without changing anything. Follows nested references, such as a certificate that a
 * kubeconfig names. Refuses if a required file exists on neither host, would overwrite a different unmanaged file, or
 * has an owner that the target lacks.
 */
export const planConfiguration = stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    refuseLostConfiguration(operation, STAGE);
    await refuseEtcdLeftovers(operation, STAGE, deadline);
    const { references, ownConfigPaths } = listJoinerReferences(operation);
    const findings: Findings = {
        filesToCopy: [],
        directories: [],
        ownerlessPaths: [],
        pathsNeedingParents: [],
        missing: [],
        conflicting: [],
    };
    const scan = { operation, ownConfigPaths, findings, deadline };
    const factsByPath = new Map<string, FileOnBothHosts>();
    let queue = references;
    while (queue.length > 0) {
        const inspected = await inspectBothHosts(
            operation,
            queue.map(({ path }) => path),
            deadline,
        );
        inspected.forEach((bothHosts, path) => factsByPath.set(path, bothHosts));
        const nestedReferences: FileReference[] = [];
        for (const reference of queue) {
            const content = await planReference(scan, reference, inspected);
            if (content !== undefined)
                nestedReferences.push(...findNestedFileReferences(reference.path, content.toString("utf8")));
        }
        queue = uniqueByPath(nestedReferences).filter(
            ({ path }) => !factsByPath.has(path) && !needsNoCopy(path, operation),
        );
    }
    refuseMissingOrConflicting(operation, findings);
    const plan = {
        files: findings.filesToCopy,
        ownerlessPaths: findings.ownerlessPaths,
        directories: uniqueParentsFirst([
            ...findMissingDirectories(operation, findings.pathsNeedingParents, factsByPath),
            ...findings.directories,
        ]),
    };
    await refuseUnknownOwners(operation, [...plan.files, ...plan.directories, ...plan.ownerlessPaths], STAGE, deadline);
    logConfigurationNotes(operation);
    return stageValue(plan);
});

export const syncConfiguration = stage(
    "copying configuration files",
    COMMAND_SECONDS,
    async (operation: HostOperation, plan: CopyPlan, deadline: Deadline) => {
        const copiedCount = await writeCopiedFiles(operation, plan, deadline);
        if (copiedCount === 0) return nothingToDo("nothing to copy");
        return `${formatCount(copiedCount, "file")} copied from ${operation.cluster.helperController.address}`;
    },
);

/** Sets the files' owners once `k0s install` has created its users, so that the API server can read them. */
export const setFileOwners = onlyIf(
    (operation: InstallContext, plan: CopyPlan) => !isEmpty(plan) || filesOwnedByK0sUsers(operation).length > 0,
    stage(
        "setting file ownership",
        COMMAND_SECONDS,
        async (operation: InstallContext, plan: CopyPlan, deadline: Deadline) => {
            const plannedPaths = [...plan.directories, ...plan.files, ...plan.ownerlessPaths];
            await operation.target.assets.setOwnerAndMode(
                [...plannedPaths, ...filesOwnedByK0sUsers(operation)],
                deadline,
            );
        },
    ),
);

function isEmpty({ files, directories, ownerlessPaths }: CopyPlan): boolean {
    return files.length + directories.length + ownerlessPaths.length === 0;
}

function listJoinerReferences({
    cluster,
    inputs,
    peerAddress,
    component,
}: HostOperation): Pick<FileScan, "ownConfigPaths"> & { readonly references: readonly FileReference[] } {
    const config = parseK0sYaml(
        configForJoiner(cluster.config, { address: peerAddress }, inputs.k0sConfig, declarerOf({ component, inputs })),
    );
    return {
        references: controllerReferencesIn(config).filter(({ path }) => !needsNoCopy(path, { inputs })),
        ownConfigPaths: new Set(controllerReferencesIn(inputs.k0sConfig).map(({ path }) => path)),
    };
}

/** True if the file needs no copy: k0s generates it, or the `files` input provides it before k0s is installed. */
function needsNoCopy(path: string, { inputs }: Pick<HostOperation, "inputs">): boolean {
    return isCreatedByK0s(path, inputs.dataDir) || path in inputs.files;
}

/** Adds one path to the findings. Returns the file's future content, which may refer to further files. */
async function planReference(
    scan: FileScan,
    reference: FileReference,
    factsByPath: ReadonlyMap<string, FileOnBothHosts>,
): Promise<Buffer | undefined> {
    const { operation, ownConfigPaths, findings, deadline } = scan;
    const { path, use } = reference;
    // Files that k0s generates are never copied, and `needsNoCopy` has excluded those in the target's data directory. A
    // match here means that the helper uses a different data directory, so the target will not generate this path.
    if (isCreatedByK0s(path, operation.cluster.helperControllerFacts.dataDir)) {
        findings.missing.push(reference);
        return undefined;
    }
    const bothHosts = factsByPath.get(path);
    if (bothHosts === undefined) return undefined;
    if (use === "output") {
        planOutput(path, factsByPath, findings);
        planEmptyLog(scan, path, bothHosts);
        return undefined;
    }
    const { helper, target } = bothHosts;
    // "other" is a special file, such as a socket or a device.
    if (target.kind === "directory" || target.kind === "other") {
        if (helper.kind === "file" && !ownConfigPaths.has(path)) findings.conflicting.push(reference);
        return undefined;
    }
    if (keepsExistingFile(scan, path, bothHosts)) return operation.target.readFile(path, deadline);
    if (helper.kind === "file") return planFile(scan, reference, bothHosts);
    planNonFile(reference, helper, factsByPath, findings);
    return undefined;
}

/**
 * True if the target has a file at this path and keeps it. That is so if the helper has no such file, or if the file is
 * unmanaged and the target's own `k0sConfig` refers to it.
 */
function keepsExistingFile(
    { operation, ownConfigPaths }: FileScan,
    path: string,
    { helper, target }: FileOnBothHosts,
): boolean {
    if (target.kind !== "file") return false;
    return helper.kind !== "file" || (ownConfigPaths.has(path) && !isManagedFile(operation, path));
}

async function planFile(
    { operation, findings, deadline }: FileScan,
    reference: FileReference,
    { helper, target }: FileOnBothHosts,
): Promise<Buffer | undefined> {
    const { path } = reference;
    const content = await readOnHelper(operation, STAGE, path, deadline);
    const { mode, user, group } = helper;
    const isIdentical = target.kind === "file" && target.sha256 === helper.sha256;
    const isManaged = isManagedFile(operation, path);
    if (target.kind === "file" && !isIdentical && !isManaged) findings.conflicting.push(reference);
    else if (!isIdentical || isManaged) {
        findings.pathsNeedingParents.push(path);
        // An identical file was copied by an earlier run. Omit its content, so that only its owner and mode are set.
        findings.filesToCopy.push({ path, mode, user, group, content: isIdentical ? undefined : content });
    }
    return content;
}

/** Handles a path that is a regular file on neither host. */
function planNonFile(
    reference: FileReference,
    helper: FileFacts,
    factsByPath: ReadonlyMap<string, FileOnBothHosts>,
    findings: Findings,
): void {
    const { path, use } = reference;
    // A socket or a device is created by another service, and cannot be copied.
    if (helper.kind === "other") return;
    if (helper.kind === "directory") findings.directories.push(helper);
    const needsParents = helper.kind === "directory" || (use === "unknown" && hasParentOnHelper(path, factsByPath));
    if (needsParents) findings.pathsNeedingParents.push(path);
    // A file must exist only if a component is known to read it. Any other value may merely resemble a path, since the
    // helper runs without such a file.
    else if (use === "input") findings.missing.push(reference);
}

/**
 * Plans the parent directories of an output, such as an audit log, and finds leftovers that need a new owner. Removing
 * a node keeps its logs but deletes k0s's users. If the host joins again, those users may get different UIDs. The API
 * server could then not append to the old audit log, and would not start.
 */
function planOutput(path: string, factsByPath: ReadonlyMap<string, FileOnBothHosts>, findings: Findings): void {
    findings.pathsNeedingParents.push(path);
    for (const checkedPath of [directoryOf(path), path]) {
        const { helper, target } = factsByPath.get(checkedPath) ?? {};
        if (helper === undefined || target === undefined || helper.kind === "absent") continue;
        const isOrphan =
            target.kind !== "absent" && NUMERIC_OWNER.test(target.user) && !NUMERIC_OWNER.test(helper.user);
        if (isOrphan) findings.ownerlessPaths.push({ ...helper, mode: target.mode });
    }
}

/**
 * Plans an empty file for a log that lies directly in the data directory. Only root can create files there, and an API
 * server that cannot open its audit log does not start.
 */
function planEmptyLog({ operation, findings }: FileScan, path: string, { helper, target }: FileOnBothHosts): void {
    if (directoryOf(path) !== operation.inputs.dataDir || helper.kind !== "file") return;
    const isMissing = target.kind === "absent";
    if (!isMissing && !isManagedFile(operation, path)) return;
    const { mode, user, group } = helper;
    findings.filesToCopy.push({ path, mode, user, group, content: isMissing ? Buffer.alloc(0) : undefined });
}

/**
 * True if the path's directory exists on the helper. A missing file of unknown purpose is then assumed to be an output.
 */
function hasParentOnHelper(path: string, factsByPath: ReadonlyMap<string, FileOnBothHosts>): boolean {
    return factsByPath.get(directoryOf(path))?.helper.kind === "directory";
}

function directoryOf(path: string): string {
    return path.slice(0, path.lastIndexOf("/"));
}

function refuseMissingOrConflicting(operation: HostOperation, { missing, conflicting }: Findings): void {
    const { cluster } = operation;
    if (missing.length > 0) {
        throw hostRefusal(operation, {
            stage: STAGE,
            what: `the configuration refers to files that exist neither on this host nor on ${cluster.helperController.address}`,
            evidence: describeReferences(missing),
            advice: "Create them on this host or remove the references from the configuration.",
            topic: TOPIC,
        });
    }
    if (conflicting.length > 0) {
        throw hostRefusal(operation, {
            stage: STAGE,
            what: `files on the host differ from those on ${cluster.helperController.address}, and pulumi-mke did not create them`,
            evidence: describeReferences(conflicting),
            advice: "Remove them, make them identical, or use other paths in `k0sConfig`.",
            topic: TOPIC,
        });
    }
}

/** Keeps the first item for each path. */
function uniqueByPath<T extends { readonly path: string }>(items: readonly T[]): T[] {
    return items.filter(({ path }, index) => items.findIndex((other) => other.path === path) === index);
}

function uniqueParentsFirst(directories: readonly PathPermissions[]): PathPermissions[] {
    return uniqueByPath(directories).sort((a, b) => a.path.split("/").length - b.path.split("/").length);
}
