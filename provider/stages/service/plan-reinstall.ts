import { configAfter, keptByCluster } from "../../adapters/k0s/config";
import { withoutValues } from "../../adapters/k0s/given-values";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { argumentsIn, type Init, unitPath, withArguments } from "../../adapters/k0s/unit-file";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import { markerOf } from "../../decide/state/identity";
import { changeFlags, type DecideHosts } from "../../decide/mke/mke-hosts";
import { settingsOf } from "../../decide/tasks/changes";
import { environmentHash } from "../../model/environment";
import type { Topic } from "../../basics/topics";
import { unchangeableFlags, unitAfter } from "../../decide/host/unit-flags";
import type { Deadline } from "../../basics/deadline";
import { CommandError, type ErrorDetails, RefusedError, unchanged } from "../../basics/errors";
import type { KnownSettings, NodeSettings } from "../../model/host";
import { flagValue, normalFlags, sameFlags } from "../../model/flags";
import type { NodeInputs } from "../../model/inputs";
import type { HostOperation } from "../operation";
import { type EnvironmentPlan, planEnvironment } from "./environment";
import type { FileContent } from "./file-content";

const STAGE = "comparing k0s settings";
const TOPIC: Topic = "k0s-settings";
/**
 * A temporary copy of the new k0s.yaml, for k0s to validate. It is in /run, so a leftover disappears at the next boot.
 */
const TRIAL_CONFIG = "/run/pulumi-mke-k0s.yaml";
const CONFIG_MODE = 0o600;
/** The error of `k0s install` if its flags and configuration are valid but the service already exists (k0s 1.36.3). */
export const SERVICE_EXISTS_ERROR = /Init already exists/;

export interface PlannedContent extends FileContent {
    readonly content: string;
}

/** The files to write for changed k0s settings, and whether k0s must restart. */
export interface ReinstallPlan {
    readonly unit: PlannedContent | undefined;
    readonly config: PlannedContent | undefined;
    /** The service's environment file must be rewritten. */
    readonly environment: boolean;
    readonly restart: boolean;
    /** The change to the node's entry in MkeConfig, if any. */
    readonly entry: DecideHosts | undefined;
    /** The last file contents known to work. They are restored if k0s fails to start. */
    readonly rollbackFiles: readonly FileContent[];
    /**
     * All settings that may have been applied since the last successful update. Saved on the host, so that a retry can
     * undo them.
     */
    readonly settings: readonly NodeSettings[];
    /** Messages for the log. */
    readonly notes: readonly string[];
}

/**
 * Plans the minimal change from the previous k0s settings to the desired ones, or returns undefined if none is needed.
 * After an interrupted update, k0s may still need a restart although its files are current. Changes nothing.
 */
export async function planReinstall(
    operation: HostOperation,
    before: KnownSettings,
    deadline: Deadline,
): Promise<ReinstallPlan | undefined> {
    const record = markerOf(operation.hostFacts)?.operation;
    const interruptedUpdate = record?.kind === "reinstall" ? record : undefined;
    const wanted = settingsOf(operation.inputs);
    const { variables = {}, ...lastGood } = before;
    const earlier = [lastGood, ...(interruptedUpdate?.settings ?? [])];
    const unit = await unitChange(operation, earlier, wanted, deadline);
    const config = await configChange(operation, earlier, wanted, unit.args, deadline);
    const environment = await environmentChange(operation, earlier, operation.inputs, deadline);
    const entry = await entryChange(operation, earlier);
    const changesEnvironment = environment.change.length > 0;
    if (
        !changesEnvironment &&
        [unit.change, config.change, interruptedUpdate, entry].every((change) => change === undefined)
    )
        return undefined;
    const settings = [...(interruptedUpdate?.settings ?? []), wanted];
    const rollbackFiles = {
        config: config.rollbackFiles,
        unit: unit.rollbackFiles,
        environment: environment.rollbackFiles,
    };
    return {
        unit: unit.change,
        config: config.change,
        environment: changesEnvironment,
        entry,
        restart:
            interruptedUpdate?.restart === true ||
            config.change !== undefined ||
            changesEnvironment ||
            unit.needsRestart,
        rollbackFiles:
            interruptedUpdate === undefined
                ? [...rollbackFiles.config, ...rollbackFiles.environment, ...rollbackFiles.unit]
                : await planSettingsRollback(
                      operation,
                      { given: settings, lastGood: { ...lastGood, variables } },
                      rollbackFiles,
                      deadline,
                  ),
        settings,
        notes: [
            ...unit.kept.map((name) => `${name} stays: its value on the host was not set by the program`),
            ...config.kept.map((path) => `${path} stays in k0s.yaml: the helper controller has it too`),
        ],
    };
}

/**
 * Computes the rollback files from the last working settings, because a killed run may have overwritten the originals
 * with untested ones. For files that already match `lastGood`, uses their current content (`found`).
 */
async function planSettingsRollback(
    operation: HostOperation,
    { given, lastGood }: { readonly given: readonly NodeSettings[]; readonly lastGood: KnownSettings },
    found: Readonly<Record<"config" | "unit" | "environment", readonly FileContent[]>>,
    deadline: Deadline,
): Promise<FileContent[]> {
    const unit = await unitChange(operation, given, lastGood, deadline);
    const config = await configChange(operation, given, lastGood, unit.args, deadline);
    const environment = await environmentChange(operation, given, { environment: lastGood.variables ?? {} }, deadline);
    return [
        ...(config.change === undefined ? found.config : [config.change]),
        ...(environment.change.length === 0 ? found.environment : environment.change),
        ...(unit.change === undefined ? found.unit : [unit.change]),
    ];
}

/**
 * Plans a change only if the `environment` input has changed, so that a node that was installed by other means and then
 * adopted keeps its variables.
 */
async function environmentChange(
    operation: HostOperation,
    before: readonly NodeSettings[],
    { environment }: Pick<NodeInputs, "environment">,
    deadline: Deadline,
): Promise<EnvironmentPlan> {
    const wanted = environmentHash(environment);
    if (before.every((earlier) => earlier.environment === wanted)) return { change: [], rollbackFiles: [] };
    return planEnvironment(operation, environment, deadline);
}

/** Reads MkeConfig only if the flags have changed and the cluster runs MKE. */
async function entryChange(
    { cluster, clusterFacts, inputs, peerAddress }: HostOperation,
    before: readonly NodeSettings[],
): Promise<DecideHosts | undefined> {
    const flags = before.map(({ installFlags }) => installFlags);
    if (!clusterFacts.mke || flags.every((earlier) => sameFlags(earlier, inputs.installFlags))) return undefined;
    const decide = changeFlags(flags);
    const config = await cluster.kube.mke.config();
    return config !== undefined && decide(config.hosts, { ...inputs, peerAddress }).kind === "patch"
        ? decide
        : undefined;
}

/** The change to one file, and its rollback. */
interface FilePlan {
    readonly change: PlannedContent | undefined;
    readonly rollbackFiles: readonly FileContent[];
    /** The flags or settings that stay in the file although the program no longer specifies them. */
    readonly kept: readonly string[];
}

interface UnitPlan extends FilePlan {
    readonly needsRestart: boolean;
    readonly args: readonly string[];
}

async function unitChange(
    operation: HostOperation,
    before: readonly NodeSettings[],
    wanted: NodeSettings,
    deadline: Deadline,
): Promise<UnitPlan> {
    const { kind, hostFacts } = operation;
    const [fixed] = unchangeableFlags(before, wanted);
    if (fixed !== undefined) throw refused(operation, `${fixed} cannot be changed after the service is installed`);
    const init = initOf(operation);
    const path = unitPath(init, kind);
    const content = (await operation.target.readFile(path, deadline))?.toString("utf8");
    const args = content === undefined ? undefined : argumentsIn(content, init);
    if (content === undefined || args === undefined || !isAsInstalled(args, kind)) {
        throw refused(operation, `${path} is not in the format that \`k0s install\` writes`);
    }
    // A drop-in that overrides the command would make an edit of the unit file ineffective.
    const inForce = hostFacts.units[kind]?.args.slice(1) ?? [];
    // Compare by prefix, because the probe truncates a flag that contains a secret to its name.
    if (args.length !== inForce.length || !args.every((arg, index) => arg.startsWith(inForce[index] ?? " "))) {
        throw refused(operation, `${path} does not contain the command that k0s${kind} is started with`);
    }
    const { args: result, needsRestart, kept } = unitAfter(args, before, wanted);
    if (result === args) return { change: undefined, rollbackFiles: [], needsRestart: false, args, kept };
    // systemd would expand `$` as a variable, so k0s would run with a value that was never validated.
    if (init === "systemd" && result.some((arg) => arg.includes("$") && !args.includes(arg))) {
        throw refused(operation, "a flag with `$` cannot be written into a unit");
    }
    const changed = withArguments(content, init, result);
    if (normalFlags(argumentsIn(changed, init) ?? []).join("\n") !== normalFlags(result).join("\n")) {
        throw refused(operation, `a flag cannot be written into ${path}`);
    }
    return { change: { path, content: changed }, rollbackFiles: [{ path, content }], needsRestart, args: result, kept };
}

/** True if all flags have the form `--name=value`, as `k0s install` writes them. Other forms could be misparsed. */
function isAsInstalled([command, ...flags]: readonly string[], kind: HostOperation["kind"]): boolean {
    return command === kind && flags.every((flag) => flag.startsWith("--"));
}

function initOf(operation: HostOperation): Init {
    const { init } = operation.hostFacts;
    if (init === "other") throw refused(operation, "neither systemd nor OpenRC runs on the host");
    return init;
}

async function configChange(
    operation: HostOperation,
    before: readonly NodeSettings[],
    { k0sConfig }: NodeSettings,
    args: readonly string[],
    deadline: Deadline,
): Promise<FilePlan> {
    const { target, cluster, kind, peerAddress } = operation;
    if (kind === "worker") return { change: undefined, rollbackFiles: [], kept: [] };
    const path = configPathIn(args);
    const own = (await target.readFile(path, deadline))?.toString("utf8");
    if (!isYaml(own)) throw refused(operation, `${path} is not YAML`);
    const configs = before.map((settings) => settings.k0sConfig);
    const joiner = { helperConfig: cluster.config, address: peerAddress };
    const content = configAfter(own, joiner, configs, k0sConfig);
    const kept = keptByCluster(joiner, configs, k0sConfig);
    const hasNoConfig = own === undefined && [k0sConfig, ...configs].every((config) => config === undefined);
    if (content === own || hasNoConfig) return { change: undefined, rollbackFiles: [], kept };
    return { change: { path, content }, rollbackFiles: [{ path, content: own }], kept };
}

/** Discards the parser's error, because it may quote secrets from the file. */
function isYaml(text: string | undefined): boolean {
    try {
        parseK0sYaml(text ?? "");
        return true;
    } catch {
        return false;
    }
}

function configPathIn(args: readonly string[]): string {
    return flagValue(args, "--config") ?? CONFIG_PATH;
}

/**
 * Validates the new flags and configuration before any change, by running `k0s install`. With valid input, that command
 * fails only because the service already exists. `binary`: the k0s binary that will run with these settings; by
 * default, the service's current binary.
 */
export async function tryReinstall(
    operation: HostOperation,
    plan: ReinstallPlan,
    deadline: Deadline,
    binary?: string,
): Promise<void> {
    const { target, kind, inputs, hostFacts } = operation;
    if (plan.unit === undefined && plan.config === undefined) return;
    const [program] = hostFacts.units[kind]?.args ?? [];
    const args = await argumentsAfter(operation, plan, deadline);
    const trial = plan.config === undefined ? [] : [`--config=${TRIAL_CONFIG}`];
    try {
        if (plan.config !== undefined) await target.writeFile(TRIAL_CONFIG, plan.config.content, CONFIG_MODE, deadline);
        const rest = args.slice(1).filter((arg) => trial.length === 0 || !arg.startsWith("--config="));
        await target.installService(binary ?? program ?? inputs.k0s.installPath, kind, [...rest, ...trial], deadline);
    } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        const output = error.details.output ?? "";
        if (SERVICE_EXISTS_ERROR.test(output)) return;
        throw refused(operation, "k0s does not accept these settings", { output: withoutValues(output, inputs) });
    } finally {
        if (plan.config !== undefined) await target.removeFiles([TRIAL_CONFIG], deadline);
    }
}

export async function argumentsAfter(
    operation: HostOperation,
    { unit }: ReinstallPlan,
    deadline: Deadline,
): Promise<readonly string[]> {
    const init = initOf(operation);
    const path = unitPath(init, operation.kind);
    const content = unit?.content ?? (await operation.target.readFile(path, deadline))?.toString("utf8") ?? "";
    return argumentsIn(content, init) ?? [];
}

function refused(
    { target, wasAlreadyChanged }: HostOperation,
    what: string,
    more: Partial<ErrorDetails> = {},
): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what,
        advice: unchanged(wasAlreadyChanged),
        topic: TOPIC,
        ...more,
    });
}
