/** Validates containerd drop-ins before they are written, and before k0s starts with them (safety.md 36). */
import type { Host } from "../../adapters/host";
import { CONTAINERD_DROP_IN_DIR, summarizeDropIn } from "../../adapters/k0s/containerd-config";
import { readHostFileText } from "../../adapters/local/check-file";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import {
    blocksOperation,
    type DropInProblem,
    type DropInReader,
    findDropInProblem,
    unmanagedDropInsOf,
} from "../../decide/host/drop-ins";
import { k0sUnitOf } from "../../decide/state/scenario";
import type { HostFacts } from "../../model/host";
import type { HostFile, NodeInputs } from "../../model/inputs";
import { isContainerdDropIn } from "../../model/upgrade";
import { type HostContext, type InstallContext, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS, commandDeadline } from "../timing";

const STAGE = "checking containerd drop-ins";

/** The k0s that the node runs after the operation. */
export interface NextK0s {
    /** Default: the installed version. */
    readonly version?: string | undefined;
    /** Default: the flags of the installed service, followed by `installFlags`. */
    readonly flags?: readonly string[] | undefined;
}

export interface DropInChange extends NextK0s {
    /** The entries of `files` that the operation applies. */
    readonly files: NodeInputs["files"];
    /** The other drop-ins on the host that k0s will read during the operation. */
    readonly existingPaths: readonly string[];
    readonly startsK0s: boolean;
    /** False if the operation installs k0s. */
    readonly isUpdate: boolean;
}

/** The change for a host on which this version of k0s is installed. */
export function dropInsOfInstall({ inputs }: Pick<HostContext, "inputs">, version: string): DropInChange {
    return { version, files: inputs.files, existingPaths: [], startsK0s: true, isUpdate: false };
}

/**
 * The drop-ins that stay on the host whatever pulumi-mke writes or deletes. Empty if `hooks.beforeAdd` may correct them.
 */
export function listUnmanagedDropIns({ hostFacts, inputs }: Pick<HostContext, "hostFacts" | "inputs">): string[] {
    if (inputs.hooks.beforeAdd.length > 0) return [];
    return unmanagedDropInsOf(hostFacts).filter((path) => !(path in inputs.files));
}

/** The host's drop-ins, without those that the operation overwrites or deletes (`replacedPaths`). */
export function listDropInsExcept({ dropIns = [] }: HostFacts, replacedPaths: readonly string[]): string[] {
    return dropIns.filter((path) => !replacedPaths.includes(path));
}

type DropInTarget = HostContext & Pick<InstallContext, "wasAlreadyChanged">;

export const checkDropIns = onlyIf(
    (operation: DropInTarget, { files, existingPaths }: DropInChange) =>
        runsWorkloads(operation) && [...Object.keys(files), ...existingPaths].some(isContainerdDropIn),
    stage(STAGE, CHECK_SECONDS, async (operation: DropInTarget, change: DropInChange, deadline: Deadline) => {
        const { target, log } = operation;
        const { files, existingPaths, startsK0s, isUpdate } = change;
        const k0s = readerOf(operation, change);
        const desired = await findDesiredDropInProblems(files, k0s);
        const existing = await findHostDropInProblems(target, existingPaths, k0s, deadline);
        const refusals: string[] = [];
        for (const { path, content, ...problem } of [...desired, ...existing]) {
            const isWrittenToNode = isUpdate && path in files && content !== (await readText(target, path, deadline));
            if (blocksOperation(problem, { isWrittenToNode, startsK0s })) refusals.push(problem.what);
            else log.warn(describeProblems([problem]));
        }
        if (refusals.length === 0) return;
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: `k0s would fail at its next start: ${refusals.join("; ")}`,
            advice: [`${FIX_ADVICE}, then run again.`, nothingChangedNote(operation.wasAlreadyChanged)],
        });
    }),
);

/**
 * Checks the drop-ins that the host has now, for use after commands that may have changed them. Skips `replacedPaths`,
 * which the operation overwrites or deletes before k0s starts.
 */
export async function checkCurrentDropIns(
    operation: DropInTarget,
    k0s: NextK0s,
    replacedPaths: readonly string[] = [],
): Promise<void> {
    if (!runsWorkloads(operation)) return;
    const paths = await operation.target.assets.listFiles(CONTAINERD_DROP_IN_DIR, commandDeadline());
    const existingPaths = paths.filter((path) => !replacedPaths.includes(path));
    await checkDropIns(operation, { ...k0s, files: {}, existingPaths, startsK0s: true, isUpdate: true });
}

/** The warning for `pulumi refresh` if the host has a drop-in that k0s rejects. */
export async function invalidDropInsWarning(
    node: Pick<HostContext, "target" | "hostFacts" | "inputs">,
    deadline: Deadline,
): Promise<string | undefined> {
    if (!runsWorkloads(node) || k0sUnitOf(node.hostFacts) === undefined) return undefined;
    const { dropIns = [] } = node.hostFacts;
    const problems = await findHostDropInProblems(node.target, dropIns, readerOf(node), deadline);
    return problems.length === 0 ? undefined : describeProblems(problems);
}

const FIX_ADVICE = "Correct or remove the file in `files`, or on the host if `files` does not list it";

function describeProblems(problems: readonly DropInProblem[]): string {
    const failures = problems.filter(({ isIgnored }) => isIgnored !== true);
    const notes = problems.filter(({ isIgnored }) => isIgnored === true).map(({ what }) => what);
    return [...(failures.length === 0 ? [] : [describeFailedStart(failures)]), ...notes].join(". ");
}

function describeFailedStart(problems: readonly DropInProblem[]): string {
    const verb = problems.some(({ isCertain }) => isCertain) ? "will" : "may";
    return `k0s ${verb} fail at its next start: ${problems.map(({ what }) => what).join("; ")}. ${FIX_ADVICE}`;
}

function readerOf(
    { hostFacts, inputs }: Pick<HostContext, "hostFacts" | "inputs">,
    { version, flags }: NextK0s = {},
): DropInReader {
    return {
        version: version ?? installedVersion(hostFacts),
        flags: flags ?? [...(k0sUnitOf(hostFacts)?.args ?? []), ...inputs.installFlags],
    };
}

function installedVersion({ status, binary }: HostFacts): string {
    return status.state === "responding" ? status.version : (binary?.version ?? "");
}

interface InvalidDropIn extends DropInProblem {
    readonly path: string;
    readonly content: string;
}

/** Skips a `source` that cannot be read, which `checkFiles` reports. */
export function findDesiredDropInProblems(files: NodeInputs["files"], k0s: DropInReader): Promise<InvalidDropIn[]> {
    const read = (path: string): Promise<string> => readHostFileText(files[path] as HostFile).catch(() => "");
    return findDropInProblems(Object.keys(files), read, k0s);
}

export function findHostDropInProblems(
    host: Host,
    paths: readonly string[],
    k0s: DropInReader,
    deadline: Deadline,
): Promise<InvalidDropIn[]> {
    return findDropInProblems(paths, (path) => readText(host, path, deadline), k0s);
}

export async function findDropInProblems(
    paths: readonly string[],
    read: (path: string) => Promise<string>,
    k0s: DropInReader,
): Promise<InvalidDropIn[]> {
    const problems = paths.filter(isContainerdDropIn).map(async (path) => {
        const content = await read(path);
        const problem = findDropInProblem(path, await summarizeDropIn(content), k0s);
        return problem === undefined ? [] : [{ ...problem, path, content }];
    });
    return (await Promise.all(problems)).flat();
}

export async function readText(host: Host, path: string, deadline: Deadline): Promise<string> {
    return (await host.readFile(path, deadline))?.toString("utf8") ?? "";
}
