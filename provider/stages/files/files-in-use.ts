/**
 * Checks that the files which k0s's settings refer to exist. k0s reads most files only when it starts, so a missing one
 * goes unnoticed until the next restart (safety.md 36).
 */
import { formatMessage } from "../../basics/message";
import type { Host } from "../../adapters/host";
import { configPathOf } from "../../adapters/k0s/paths";
import { controllerReferencesIn, isCreatedByK0s, referencesIn } from "../../adapters/k0s/file-references";
import { tryParseK0sYaml } from "../../adapters/k0s/yaml";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import { referencesInFlags } from "../../decide/host/reset-files";
import { workerProfileOf } from "../../decide/host/worker-config";
import { k0sUnitOf } from "../../decide/identity/scenario";
import { isWithin } from "../../decide/workloads/volumes";
import type { HostFacts, FileReference } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { FileFindings } from "../../model/machine/next-start";
import { type HostOperation, type InstallContext, runsWorkloads } from "../operation";
import type { PlannedContent } from "../service/file-content";
import { readPlannedArguments, type ReconfigurePlan } from "../service/plan-reconfigure";
import { commandDeadline } from "../timing";
import { findObsoleteFiles } from "./managed-files";
import { findFileReferences } from "./referenced-files";
import { settingsRefusal } from "../service/settings-refusal";
import { hasHook } from "../hooks";

type Files = NodeInputs["files"];
/** A file's `path`, and the setting or file that refers to it (`from`). */
type Reference = Pick<FileReference, "path" | "from">;

export interface RunningNode {
    readonly target: Host;
    readonly hostFacts: HostFacts;
    readonly inputs: Pick<NodeInputs, "dataDir">;
    /** The parsed k0s.yaml, if the caller has just read it. */
    readonly currentConfig?: unknown;
}

/** Matches the k0s.yaml settings of components that cannot start if a referenced file is missing. */
const CONTROL_PLANE_SETTING = /^spec\.(api|storage|controllerManager|scheduler)\./;

const RESTORE_FILES_ADVICE = "Add them to `files`, create them on this host, or override these settings in `k0sConfig`";

/**
 * Refuses if k0s.yaml refers to a file that the host lacks; only a join copies such files from another controller.
 * `config`: the new k0s.yaml, or undefined to check the current one. `pendingFiles`: files that the update will write,
 * which count as present.
 */
export async function requireReferencedFiles(
    operation: HostOperation,
    config: PlannedContent | undefined,
    deadline: Deadline,
    pendingFiles: Files = {},
): Promise<void> {
    const missing = await findMissingFiles(operation, config, deadline, pendingFiles);
    if (missing.length === 0) return;
    const what = `k0s.yaml ${config ? "would refer" : "refers"} to missing files`;
    const advice = config ? "Create them on this host or revert the change" : RESTORE_FILES_ADVICE;
    throw settingsRefusal(operation, what, {
        evidence: describeReferences(missing),
        advice: `${advice}, then run \`pulumi up\` again.`,
    });
}

/** Refuses if the settings that result from `plan` name a file that the update deletes. */
export async function requireFilesUnreferenced(
    operation: HostOperation,
    plan: ReconfigurePlan | undefined,
    pathsToDelete: readonly string[],
    deadline: Deadline,
): Promise<void> {
    if (pathsToDelete.length === 0) return;
    const { target, hostFacts, kind, inputs } = operation;
    const args = plan?.unit
        ? await readPlannedArguments(operation, plan, deadline)
        : (hostFacts.units[kind]?.args ?? []);
    const config = await readConfig(operation, plan?.config, deadline);
    const configReferences = await findFileReferences(target, config, inputs.dataDir, deadline, inputs.files);
    // A worker has no k0s.yaml. Its profile comes from the controllers.
    const profileReferences = profileReferencesOf(operation, config ?? operation.cluster.config, args);
    const brokenReferences = [...configReferences, ...profileReferences, ...possiblePathsIn(args)].filter(({ path }) =>
        pathsToDelete.includes(path),
    );
    if (brokenReferences.length === 0) return;
    const inheritedFieldAdvice =
        '\nA field that is dropped from `k0sConfig` stays while the controller whose k0s.yaml is copied has it, so override it instead, for example with "".';
    const what = `the update would delete files that k0s still needs`;
    throw settingsRefusal(operation, what, {
        evidence: describeReferences(brokenReferences),
        advice: `Keep them in \`files\`, or change these settings in the same run.${kind === "controller" ? inheritedFieldAdvice : ""}`,
    });
}

/** Every word of the arguments, to be compared with known paths. */
function possiblePathsIn(args: readonly string[]): Reference[] {
    return args.flatMap((arg) => arg.split(/[\s=,"']/)).map((path) => ({ path, from: "a flag of k0s" }));
}

/**
 * Refuses to start a join or a bootstrap over if that would delete a file which `installFlags` names, and which neither
 * `hooks.beforeAdd` nor a copy from the helper controller can replace.
 */
export function requireFlagFilesKept(operation: InstallContext): void {
    const { inputs, cluster, kind } = operation;
    if (hasHook({ inputs }, "beforeAdd")) return;
    const copied = [
        ...profileReferencesOf(operation, cluster.config, inputs.installFlags),
        ...(kind === "controller" ? controllerReferencesIn(cluster.config) : []),
    ];
    const lostPaths = findObsoleteFiles(operation, {}).filter((path) => !copied.some((file) => file.path === path));
    const brokenReferences = possiblePathsIn(inputs.installFlags).filter(({ path }) => lostPaths.includes(path));
    if (brokenReferences.length === 0) return;
    const what = `the retry would delete files that k0s still needs`;
    throw settingsRefusal(operation, what, {
        evidence: describeReferences(brokenReferences),
        advice: "Keep them in `files`, or change `installFlags` in the same run.",
    });
}

/** The kubelet's flags that name an input file, or a directory of them. */
const KUBELET_FILE_FLAG =
    /^--(config|config-dir|resolv-conf|image-credential-provider-(config|bin-dir)|(client-ca|tls-cert|tls-private-key)-file)$/;

/**
 * Call before k0s starts. Only warns, because a later hook or a DaemonSet may still create the files. `pendingFiles`
 * count as present.
 */
export async function warnOfMissingFlagFiles(
    { inputs, target, log }: Pick<InstallContext, "inputs" | "target" | "log">,
    pendingFiles: Files = {},
): Promise<void> {
    const isPending = (path: string): boolean => Object.keys(pendingFiles).some((file) => isWithin(file, path));
    const references = referencesInFlags(inputs.installFlags).filter(
        ({ from, path }) => KUBELET_FILE_FLAG.test(from) && !isCreatedByK0s(path, inputs.dataDir) && !isPending(path),
    );
    const missing = await selectAbsent(target, references, commandDeadline());
    if (missing.length === 0) return;
    log.warn(
        formatMessage({
            what: "`installFlags` refers to missing files, which the kubelet needs",
            evidence: describeReferences(missing),
            advice: "Add them to `files`, or create them on this host.",
        }),
    );
}

/** For `pulumi refresh`: the missing files that k0s.yaml refers to. */
export async function inspectConfigFiles(
    node: RunningNode & Pick<HostOperation, "cluster" | "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    // Most configurations refer to no files. Returning early keeps their refresh at one SSH command per host.
    if (controllerReferencesIn([node.cluster.config, node.inputs.k0sConfig]).length === 0) return undefined;
    const missing = await findMissingFiles(node, undefined, deadline, {});
    if (missing.length === 0) return undefined;
    const warning = `k0s.yaml refers to missing files, so k0s will fail at its next start: ${describeReferences(missing)}. ${RESTORE_FILES_ADVICE}`;
    return { warning, failures: missing.map(toFailure) };
}

function toFailure({ path, from }: Reference): FileFindings["failures"][number] {
    return { path, drift: { kind: "reference-missing", subject: path, setting: from } };
}

/** The files that the node's worker profile names in `config`. `flags`: those of k0s, by default the current ones. */
export function profileReferencesOf(
    node: Pick<HostOperation, "hostFacts" | "inputs">,
    config: unknown,
    flags = k0sUnitOf(node.hostFacts)?.args ?? node.inputs.installFlags,
): Reference[] {
    if (!runsWorkloads(node)) return [];
    const ownProfile = workerProfileOf(flags);
    return referencesIn(config).filter(
        ({ path, profile }) => profile === ownProfile && !isCreatedByK0s(path, node.inputs.dataDir),
    );
}

/** For `pulumi refresh`: the missing files that the node's worker profile refers to. */
export async function inspectProfileFiles(
    node: RunningNode & Pick<HostOperation, "cluster" | "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    const missing = await selectAbsent(node.target, profileReferencesOf(node, node.cluster.config), deadline);
    if (missing.length === 0) return undefined;
    return { warning: describeMissingProfileFiles(missing), failures: missing.map(toFailure) };
}

export function describeMissingProfileFiles(missing: readonly Reference[]): string {
    return formatMessage({
        what: "the worker profile refers to missing files, which the kubelet needs once it has loaded the profile",
        evidence: describeReferences(missing),
        advice: "Add them to `files`, or create them on this host.",
    });
}

/**
 * Finds referenced files that do not exist. References are guessed from argument names and may be wrong. To avoid false
 * alarms about a k0s.yaml that is already in use, only its `CONTROL_PLANE_SETTING` settings are checked.
 */
export async function findMissingFiles(
    node: RunningNode,
    config: Pick<PlannedContent, "content"> | undefined,
    deadline: Deadline,
    pendingFiles: Files,
): Promise<Reference[]> {
    const isNewConfig = config !== undefined;
    const parsedConfig = await readConfig(node, config, deadline);
    const references = (
        await findFileReferences(node.target, parsedConfig, node.inputs.dataDir, deadline, pendingFiles)
    )
        .filter(({ path }) => !(path in pendingFiles))
        .filter(({ from }) => isNewConfig || CONTROL_PLANE_SETTING.test(from));
    return selectAbsent(node.target, references, deadline);
}

async function selectAbsent(host: Host, references: readonly Reference[], deadline: Deadline): Promise<Reference[]> {
    if (references.length === 0) return [];
    const paths = references.map(({ path }) => path);
    const absent = (await host.assets.statFiles(paths, deadline)).filter(({ kind }) => kind === "absent");
    return references.filter(({ path }) => absent.some((file) => file.path === path));
}

/** Parses `config`. Without `config`, reads the k0s.yaml of the host's controller service, if any. */
async function readConfig(
    { target, hostFacts, currentConfig }: RunningNode,
    config: Pick<PlannedContent, "content"> | undefined,
    deadline: Deadline,
): Promise<unknown> {
    if (config === undefined && currentConfig !== undefined) return currentConfig;
    const args = hostFacts.units.controller?.args;
    const path = args && configPathOf(args);
    const content = config?.content ?? (path && (await target.readFile(path, deadline))?.toString("utf8"));
    return content === undefined ? undefined : tryParseK0sYaml(content);
}

export function describeReferences(references: readonly Reference[]): string {
    return formatList(references.map(({ path, from }) => `${path} (${from})`));
}
