/** k0s reads most files only when it starts, so a missing one goes unnoticed until the next restart (safety.md 36). */
import type { Host } from "../../adapters/host";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { type FileReference, referencesIn } from "../../adapters/k0s/references";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { flagValue } from "../../model/flags";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { HostOperation } from "../operation";
import { argumentsAfter, type PlannedContent, type ReinstallPlan } from "../service/plan-reinstall";
import { fileReferences } from "./referred-files";

type Files = NodeInputs["files"];
type Reference = Pick<FileReference, "path" | "from">;

interface Configured {
    readonly target: Host;
    readonly hostFacts: HostFacts;
    readonly inputs: Pick<NodeInputs, "dataDir">;
}

/** Matches the k0s.yaml settings of components that cannot start if a referenced file is missing. */
const CONTROL_PLANE = /^spec\.(api|storage|controllerManager|scheduler)\./;

const RESTORE = "Add them to `files`, create them on this host, or override these settings in `k0sConfig`";

/**
 * Refuses if k0s.yaml refers to a file that the host lacks; only a join copies such files from another controller.
 * `config`: the new k0s.yaml, or undefined to check the current one. `pending`: files that the update will write, which
 * count as present.
 */
export async function requireFiles(
    operation: HostOperation,
    config: PlannedContent | undefined,
    deadline: Deadline,
    pending: Files = {},
): Promise<void> {
    const missing = await missingFiles(operation, config, deadline, pending);
    if (missing.length === 0) return;
    const what = `k0s.yaml ${config ? "would refer" : "refers"} to missing files: ${describe(missing)}`;
    const advice = config ? "Create them on this host or revert the change" : RESTORE;
    throw refused(operation, what, `${advice}, then run \`pulumi up\` again.`);
}

/** Refuses if the settings that result from `plan` name a file that the update deletes. */
export async function requireUnused(
    operation: HostOperation,
    plan: ReinstallPlan | undefined,
    deleted: readonly string[],
    deadline: Deadline,
): Promise<void> {
    if (deleted.length === 0) return;
    const { hostFacts, kind, inputs } = operation;
    const args = plan?.unit ? await argumentsAfter(operation, plan, deadline) : (hostFacts.units[kind]?.args ?? []);
    const inFlags = args.flatMap((arg) => arg.split(/[\s=,"']/)).map((path) => ({ path, from: "a flag of k0s" }));
    const inConfig = await referencesOf(operation, plan?.config, deadline, inputs.files);
    const used = [...inConfig, ...inFlags].filter(({ path }) => deleted.includes(path));
    if (used.length === 0) return;
    const shared =
        ' A field that is dropped from `k0sConfig` stays while the helper controller has it, so override it instead, for example with "".';
    throw refused(
        operation,
        `the update would delete files that k0s still needs: ${describe(used)}`,
        `Keep them in \`files\`, or change these settings in the same run.${kind === "controller" ? shared : ""}`,
    );
}

/**
 * The warning for `pulumi refresh` if k0s.yaml refers to missing files. They are not reported as drift, because no
 * update can restore them.
 */
export async function missingFilesWarning(
    node: Configured & Pick<HostOperation, "cluster" | "inputs">,
    deadline: Deadline,
): Promise<string | undefined> {
    // Most configurations refer to no files. Returning early keeps their refresh at one SSH command per host.
    if (referencesIn([node.cluster.config, node.inputs.k0sConfig]).length === 0) return undefined;
    const missing = await missingFiles(node, undefined, deadline, {});
    if (missing.length === 0) return undefined;
    return `k0s.yaml refers to missing files, so k0s will fail at its next start: ${describe(missing)}. ${RESTORE}`;
}

/**
 * Finds referenced files that do not exist. References are guessed from argument names, so for a k0s.yaml that is
 * already in use, only `CONTROL_PLANE` settings are checked.
 */
async function missingFiles(
    node: Configured,
    config: PlannedContent | undefined,
    deadline: Deadline,
    pending: Files,
): Promise<Reference[]> {
    const references = (await referencesOf(node, config, deadline, pending)).filter(
        ({ path, from }) => !(path in pending) && (config !== undefined || CONTROL_PLANE.test(from)),
    );
    if (references.length === 0) return [];
    const paths = references.map(({ path }) => path);
    const absent = (await node.target.material.describe(paths, deadline)).filter(({ kind }) => kind === "absent");
    return references.filter(({ path }) => absent.some((file) => file.path === path));
}

async function referencesOf(
    { target, hostFacts, inputs }: Configured,
    config: PlannedContent | undefined,
    deadline: Deadline,
    pending: Files,
): Promise<Reference[]> {
    const args = hostFacts.units.controller?.args;
    const path = args && (flagValue(args, "--config") ?? CONFIG_PATH);
    const content = config?.content ?? (path && (await target.readFile(path, deadline))?.toString("utf8"));
    return fileReferences(target, parsed(content ?? ""), inputs.dataDir, deadline, pending);
}

/** Returns undefined for invalid YAML. The parser's error is dropped, because it may quote secrets. */
function parsed(content: string): unknown {
    try {
        return parseK0sYaml(content);
    } catch {
        return undefined;
    }
}

function describe(references: readonly Reference[]): string {
    return references.map(({ path, from }) => `${path} (${from})`).join(", ");
}

function refused({ target, wasAlreadyChanged }: HostOperation, what: string, advice: string): RefusedError {
    return new RefusedError({
        stage: "comparing k0s settings",
        host: target.address,
        what,
        advice: [advice, unchanged(wasAlreadyChanged)],
        topic: "k0s-settings",
    });
}
