/** Validates containerd drop-ins before they are written, and before k0s starts with them (safety.md 36). */
import { recover } from "../../basics/errors";
import type { Host } from "../../adapters/host";
import { CONTAINERD_DROP_IN_DIR, summarizeDropIn } from "../../adapters/k0s/containerd-config";
import { readHostFileText } from "../../adapters/local/check-file";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import {
    blocksOperation,
    type DropInProblem,
    type DropInReader,
    findDropInProblem,
    hasContainerd2,
    rejectedByContainerd,
    runsContainerd,
    unmanagedDropInsOf,
} from "../../decide/host/drop-ins";
import { installedVersion } from "../../decide/upgrade/plan-upgrade";
import { k0sUnitOf } from "../../decide/identity/scenario";
import type { HostFacts } from "../../model/host";
import type { HostFile, NodeInputs } from "../../model/inputs";
import type { FileFindings } from "../../model/machine/next-start";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import { type HostContext, type HostOperation, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS, commandDeadline } from "../timing";
import { hostRefusal } from "../refusal";
import { hasHook } from "../hooks";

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
    if (hasHook({ inputs }, "beforeAdd")) return [];
    return unmanagedDropInsOf(hostFacts).filter((path) => !(path in inputs.files));
}

/** The host's drop-ins, without those that the operation overwrites or deletes (`replacedPaths`). */
export function listDropInsExcept({ dropIns = [] }: HostFacts, replacedPaths: readonly string[]): string[] {
    return dropIns.filter((path) => !replacedPaths.includes(path));
}

type DropInTarget = HostContext & Pick<HostOperation, "wasAlreadyChanged" | "isDryRun">;

export const checkDropIns = onlyIf(
    (operation: DropInTarget, { files, existingPaths }: DropInChange) =>
        runsWorkloads(operation) && [...Object.keys(files), ...existingPaths].some(isContainerdDropIn),
    stage(STAGE, CHECK_SECONDS, async (operation: DropInTarget, change: DropInChange, deadline: Deadline) => {
        const { target, log } = operation;
        const { files, existingPaths, startsK0s, isUpdate } = change;
        const k0s = readerOf(operation, change);
        const askContainerd = isUpdate ? containerdCheckOf(operation, k0s, deadline) : undefined;
        const read = (path: string): Promise<string> =>
            path in files ? readDesiredText(files, path) : readText(target, path, deadline);
        const problems = await findDropInProblems([...Object.keys(files), ...existingPaths], read, k0s, askContainerd);
        const refusals: string[] = [];
        for (const { path, content, ...problem } of problems) {
            const isWrittenToNode = isUpdate && path in files && content !== (await readText(target, path, deadline));
            if (blocksOperation(problem, { isWrittenToNode, startsK0s })) refusals.push(problem.what);
            else log.warn(describeProblems([problem]));
        }
        if (refusals.length === 0) return;
        throw hostRefusal(operation, {
            stage: STAGE,
            what: "k0s would fail at its next start",
            evidence: refusals,
            advice: `${FIX_ADVICE}, then run again.`,
        });
    }),
);

type ContentCheck = (path: string, content: string) => Promise<DropInProblem | undefined>;

/**
 * Only containerd knows the types of its settings. k0s extracts that binary when it starts, so it can be asked only for
 * the running version. A dry run does not ask, because that takes a temporary file.
 */
function containerdCheckOf(
    { target, hostFacts: { status }, isDryRun }: DropInTarget,
    k0s: DropInReader,
    deadline: Deadline,
): ContentCheck | undefined {
    const isRunning = status.state === "responding" && status.version === k0s.version;
    if (isDryRun === true || !isRunning || !runsContainerd(k0s)) return undefined;
    const parser = { containerd: `${status.dataDir}/bin/containerd`, configVersion: hasContainerd2(k0s) ? 3 : 2 };
    return async (path, content) => {
        const error = await target.assets.findDropInError({ ...parser, content }, deadline);
        return error && rejectedByContainerd(path, error.line, k0s);
    };
}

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

/** For `pulumi refresh`: the host's drop-ins that k0s rejects. */
export async function inspectDropIns(
    node: Pick<HostContext, "target" | "hostFacts" | "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    if (!runsWorkloads(node) || k0sUnitOf(node.hostFacts) === undefined) return undefined;
    const { dropIns = [] } = node.hostFacts;
    const problems = await findHostDropInProblems(node.target, dropIns, readerOf(node), deadline);
    if (problems.length === 0) return undefined;
    const failures = problems
        .filter(({ isCertain }) => isCertain)
        .map(({ path }) => ({ path, drift: { kind: "drop-in-invalid", subject: path } as const }));
    return { warning: describeProblems(problems), failures };
}

const FIX_ADVICE = "Correct or remove the file in `files`, or on the host if `files` does not list it";

function describeProblems(problems: readonly DropInProblem[]): string {
    const failures = problems.filter(({ isIgnored }) => isIgnored !== true);
    const notes = problems.filter(({ isIgnored }) => isIgnored === true).map(({ what }) => what);
    return [...(failures.length === 0 ? [] : [describeFailedStart(failures)]), ...notes].join(". ");
}

function describeFailedStart(problems: readonly DropInProblem[]): string {
    const verb = problems.some(({ isCertain }) => isCertain) ? "will" : "may";
    const reasons = problems.map(({ what }) => what);
    return `k0s ${verb} fail at its next start: ${formatList(reasons, "; ")}. ${FIX_ADVICE}`;
}

function readerOf(
    { hostFacts, inputs }: Pick<HostContext, "hostFacts" | "inputs">,
    { version, flags }: NextK0s = {},
): DropInReader {
    return {
        version: version ?? installedVersion(hostFacts) ?? "",
        flags: flags ?? [...(k0sUnitOf(hostFacts)?.args ?? []), ...inputs.installFlags],
    };
}

interface InvalidDropIn extends DropInProblem {
    readonly path: string;
    readonly content: string;
}

/** Skips a `source` that cannot be read, which `checkFiles` reports. */
function readDesiredText(files: NodeInputs["files"], path: string): Promise<string> {
    return recover(readHostFileText(files[path] as HostFile), ["local-file"], () => "");
}

export function findDesiredDropInProblems(files: NodeInputs["files"], k0s: DropInReader): Promise<InvalidDropIn[]> {
    return findDropInProblems(Object.keys(files), (path) => readDesiredText(files, path), k0s);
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
    askContainerd?: ContentCheck,
): Promise<InvalidDropIn[]> {
    const problems = paths.filter(isContainerdDropIn).map(async (path) => {
        const content = await read(path);
        const predicted = findDropInProblem(path, await summarizeDropIn(content), k0s);
        const mayLoad = predicted === undefined || predicted.isIgnored === true;
        const problem = (mayLoad ? await askContainerd?.(path, content) : undefined) ?? predicted;
        return problem === undefined ? [] : [{ ...problem, path, content }];
    });
    return (await Promise.all(problems)).flat();
}

export async function readText(host: Host, path: string, deadline: Deadline): Promise<string> {
    return (await host.readFile(path, deadline))?.toString("utf8") ?? "";
}
