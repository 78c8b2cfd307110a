/**
 * Plans a reconfiguration, which changes the k0s settings (flags, taints, k0s.yaml and environment) of an existing
 * node. A reconfiguration edits the service's unit file, k0s.yaml and the environment file. The node stays in the
 * cluster.
 *
 * The unit file and k0s.yaml also contain values that the Pulumi program did not set. So, like `kubectl apply`, the
 * plan applies only the difference between the previous and the desired settings.
 *
 * There can be several previous settings. Suppose that an update from A to B was interrupted, and the program now asks
 * for C. Each file may then reflect A or B, so the plan compares C with both.
 */
import { isDeepStrictEqual } from "node:util";
import { formatMessage } from "../../basics/message";
import { redactUserValues } from "../../adapters/k0s/redact-values";
import {
    findUneditableReason,
    parseServiceArgs,
    type InitSystem,
    unitPath,
    replaceServiceArgs,
} from "../../adapters/k0s/unit-file";
import { rewriteK0sYaml } from "../../adapters/k0s/yaml";
import { commonClusterConfig, commonSettings, isComponentSetting } from "../../decide/settings/common-settings";
import { withEncryptionOf } from "../../decide/settings/revert";
import { findMemberByAddress } from "../../model/addresses";
import { type SettingChange, compareSettingValues, settingWarnings } from "../../model/settings/changes";
import { isReadAtStart, ENCRYPTION } from "../../model/settings/table";
import type { SettingSources } from "../../model/settings/values";
import { type ChartEdit, listChartEdits } from "../../decide/settings/takeovers";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { changesEntryFlags } from "../../decide/mke/entry-flags";
import { planFlagsChange, type HostsChangePlanner } from "../../decide/mke/mke-hosts";
import { lastGoodSettingsOf } from "../../decide/tasks/changes";
import { isJoinRestartTriggered, joinSettingsOf } from "../../decide/tasks/join-attempts";
import { environmentHash } from "../../model/options/environment";
import { unchangeableFlags, mergeUnitArgs } from "../../decide/host/unit-flags";
import type { Deadline } from "../../basics/deadline";
import { isFailure } from "../../basics/errors";
import { type StoredNodeSettings, type NodeSettings, isReconfiguration } from "../../model/host";
import { normalizeFlags, usesDynamicConfig } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import type { RawObject } from "../../model/raw-object";
import { mkeHostInputsOf } from "../mke/host-inputs";
import type { HostOperation } from "../operation";
import { currentMarker } from "../record-operation";
import { type EnvironmentPlan, planEnvironment } from "./environment";
import type { FileContent, FilePlan, PlannedContent } from "./file-content";
import { configEditOf, type DynamicConfigPlan, planConfigChange, planDynamicConfig } from "./plan-config";
import { readUnit } from "./read-unit";
import { requireStartable } from "./require-startable";
import { settingsRefusal } from "./settings-refusal";
import { differingNames, settingsOf } from "../../decide/host/applied-inputs";

/**
 * A temporary copy of the new k0s.yaml, for k0s to validate. It is in /run, so a leftover disappears at the next boot.
 */
const TRIAL_CONFIG_PATH = "/run/pulumi-mke-k0s.yaml";
const CONFIG_MODE = 0o600;
/** The error of `k0s install` if its flags and configuration are valid but the service already exists (k0s 1.36.3). */
export const SERVICE_EXISTS_ERROR = /Init already exists/;

/** The files to write for changed k0s settings, and whether k0s must restart. */
export interface ReconfigurePlan {
    /** The new unit file, or undefined if it needs no change. */
    readonly unit: PlannedContent | undefined;
    /** The new k0s.yaml, or undefined if it needs no change. */
    readonly config: PlannedContent | undefined;
    /** The parsed k0s.yaml, as the host has it now and as it will be. */
    readonly parsedConfig?: Readonly<Record<"before" | "after", unknown>>;
    /** The service's environment file must be rewritten. */
    readonly environment: boolean;
    /** The new ClusterConfig object of k0s's dynamic configuration, if it must change. */
    readonly dynamicConfig?: RawObject | undefined;
    readonly restart: boolean;
    /** How the host's k0s.yaml and flags will differ from the last ones that worked. */
    readonly changes: readonly SettingChange[];
    /** The desired settings are the last ones that worked. */
    readonly isLastGood?: boolean;
    /** The Helm releases that this change, or its rollback, could make k0s uninstall unintentionally. */
    readonly charts?: readonly ChartEdit[];
    /** The change to the node's entry in the host list of MKE's MkeConfig object, if any. */
    readonly mkeHostChange: HostsChangePlanner | undefined;
    /** The last file contents known to work. They are restored if k0s fails to start. */
    readonly rollbackFiles: readonly FileContent[];
    /** Replaces `rollbackFiles` once the API server has run with a new encryption, which must then stay. */
    readonly encryptedRollbackFiles?: readonly FileContent[] | undefined;
    /** Set once the marker records an upgrade. */
    readonly common?: CommonPlan | undefined;
    /** The rollback files are those of `common`. */
    readonly keepsRemovals?: true;
    /**
     * The settings attempted since the last successful update, including this attempt (B and C in the example above).
     * They are saved on the host, so that a later run can undo them.
     */
    readonly settings: readonly NodeSettings[];
    /** Messages for the log. */
    readonly notes: readonly string[];
    readonly warnings: readonly string[];
}

/** The settings with which both versions of an upgrade can start. See decide/settings/common-settings.ts. */
export interface CommonPlan extends Pick<ReconfigurePlan, "rollbackFiles" | "encryptedRollbackFiles"> {
    readonly settings: StoredNodeSettings;
    /** The edit only removes settings. */
    readonly isDesired: boolean;
    /** The files to write before the binary is replaced. */
    readonly files: readonly FileContent[];
    /** The ClusterConfig object to write then, if it must change. */
    readonly object: RawObject | undefined;
    /** The desired ClusterConfig object adds or changes a setting that the old version's components may reject. */
    readonly lacksComponentSettings: boolean;
    /** The files, and the `spec` of the ClusterConfig object, that belong to the previous binary. */
    readonly previousFiles: readonly FileContent[];
    readonly previousSpec: unknown;
}

/**
 * Plans the minimal change from the previous k0s settings to the desired ones, or returns undefined if none is needed.
 * After an interrupted update, k0s may still need a restart although its files are current. Changes nothing.
 */
export async function planReconfigure(
    operation: HostOperation,
    previousSettings: StoredNodeSettings,
    deadline: Deadline,
): Promise<ReconfigurePlan | undefined> {
    const record = ownershipMarkerOf(operation.hostFacts)?.operation;
    const interruptedUpdate = isReconfiguration(record) ? record : undefined;
    const desiredSettings = record?.kind === "add" ? joinSettingsOf(operation.inputs) : settingsOf(operation.inputs);
    const lastGood = lastGoodSettingsOf(operation.hostFacts, previousSettings);
    const settingsHistory = [lastGood, ...(record?.settings ?? [])];
    const edit = configEditOf(operation, settingsHistory, desiredSettings);
    const unit = await planUnitChange(operation, settingsHistory, desiredSettings, deadline);
    const config = await planConfigChange(operation, edit, unit.args, deadline);
    const dynamic = await planDynamicConfig(operation, edit, unit.args);
    const environment = await planEnvironmentChange(operation, settingsHistory, operation.inputs, deadline);
    const mkeHostChange = await planMkeHostChange(operation, settingsHistory, desiredSettings);
    const changesEnvironment = environment.changedFiles.length > 0;
    const hasOtherWork = [
        unit.change,
        config.change,
        config.kept[0],
        dynamic?.object,
        interruptedUpdate,
        mkeHostChange,
    ].some((work) => work !== undefined);
    const isRestartPending = record?.restart === true || isJoinRestartTriggered(operation.inputs, operation.hostFacts);
    if (!changesEnvironment && !hasOtherWork && !isRestartPending) return undefined;

    const attemptedSettings = [...(record?.settings ?? []), desiredSettings];
    const current: HostSettings = {
        files: { config: config.rollbackFiles, environment: environment.rollbackFiles, unit: unit.rollbackFiles },
        k0sConfig: config.before,
        installFlags: unit.currentArgs,
    };
    const wasInterrupted =
        interruptedUpdate !== undefined || (record?.kind === "add" && (record.settings ?? []).length > 1);
    const rollback = wasInterrupted
        ? await planSettingsRollback(operation, [lastGood, ...attemptedSettings], lastGood, current, deadline)
        : current;
    const isReadFromFile = ({ name }: SettingChange): boolean => dynamic === undefined || isReadAtStart(name);
    const rewritten = compareSettingValues(current, { ...current, k0sConfig: config.after });
    const changesFile = rewritten.some(isReadFromFile);
    // An interrupted update may have written the ClusterConfig object already, so then the file shows what has changed.
    const fileChanges = compareSettingValues(rollback, { k0sConfig: config.after, installFlags: unit.args }).filter(
        (change) => wasInterrupted || isReadFromFile(change),
    );
    // Returning to the last good settings is a change too if the interrupted update has enabled encryption.
    const encryption = rewritten.filter(({ name }) => name === ENCRYPTION);
    const changes = [
        ...new Map(
            [...fileChanges, ...encryption, ...(dynamic?.changes ?? [])].map((change) => [change.name, change]),
        ).values(),
    ];
    // After an interrupted update, a working API server may already use the encryption in k0s.yaml.
    const isServing = findMemberByAddress(operation.clusterFacts.members, operation.peerAddress)?.health === "healthy";
    const wasDynamic = usesDynamicConfig(unit.currentArgs);
    const object = dynamic?.current ?? (wasDynamic ? await operation.cluster.kube.dynamicConfig() : undefined);
    const charts = listChartEdits({
        before: wasDynamic ? object : config.before,
        after: dynamic === undefined ? config.after : (dynamic.object ?? object),
        switchesSource: wasDynamic !== usesDynamicConfig(unit.args),
        lastGood: lastGood.k0sConfig,
        desired: edit.desired,
        rollback: rollback.k0sConfig,
    });
    const rollbackFilesOf = (settings: HostSettings): Pick<CommonPlan, "rollbackFiles" | "encryptedRollbackFiles"> => ({
        rollbackFiles:
            (isServing ? filesWithEncryptionOf(config.before, settings) : undefined) ??
            Object.values(settings.files).flat(),
        encryptedRollbackFiles: filesWithEncryptionOf(config.after, settings),
    });
    const planCommon = async (): Promise<CommonPlan> => {
        const settings = commonSettings(lastGood, attemptedSettings, operation.inputs);
        const files = rollbackFilesOf(
            await planSettingsRollback(operation, settingsHistory, settings, current, deadline),
        );
        const previous = rollbackFilesOf(rollback);
        const existing = Object.values(current.files).flat();
        return {
            ...files,
            ...planCommonObject(wasDynamic ? dynamic : undefined),
            settings,
            isDesired: differingNames(settings, desiredSettings).every((name) => name === "taints"),
            // The plan rewrites exactly the `existing` files afterwards.
            files: files.rollbackFiles.filter((file) =>
                existing.some(
                    ({ path, content }) => path === file.path && ![undefined, file.content].includes(content),
                ),
            ),
            previousFiles: previous.encryptedRollbackFiles ?? previous.rollbackFiles,
            previousSpec: dynamic?.current["spec"],
        };
    };
    return {
        unit: unit.change,
        config: config.change,
        parsedConfig: { before: config.before, after: config.after },
        dynamicConfig: dynamic?.object,
        environment: changesEnvironment,
        mkeHostChange,
        restart: isRestartPending || changesFile || changesEnvironment || unit.needsRestart,
        changes,
        isLastGood: changes.length === 0 && lastGood.environment === desiredSettings.environment,
        charts,
        ...rollbackFilesOf(rollback),
        common: currentMarker(operation).operation?.kind === "upgrade" ? await planCommon() : undefined,
        settings: attemptedSettings,
        notes: unit.kept.map((name) => `${name} stays: its value on the host was not set by the program`),
        warnings: [...config.kept.map(describeKeptField), ...settingWarnings(changes)],
    };
}

function planCommonObject(plan: DynamicConfigPlan | undefined): Pick<CommonPlan, "object" | "lacksComponentSettings"> {
    if (plan?.object === undefined) return { object: undefined, lacksComponentSettings: false };
    const common = commonClusterConfig(plan.current, plan.object);
    const remaining = compareSettingValues({ k0sConfig: common }, { k0sConfig: plan.object });
    return {
        object: isDeepStrictEqual(common, plan.current) ? undefined : common,
        lacksComponentSettings: remaining.some(({ name }) => isComponentSetting(name)),
    };
}

function describeKeptField(name: string): string {
    const removal = name.endsWith("]")
        ? 'list it with `$patch: "delete"`, or set the whole list to `null`'
        : "set it to `null`";
    return formatMessage({
        what: `${name} stays in k0s.yaml, because its value before the program set it is not known`,
        advice: `To remove it, ${removal} in \`k0sConfig\`.`,
    });
}

/** One version of a host's settings. `files` has the contents of those files that the plan changes. */
interface HostSettings extends SettingSources {
    readonly files: Readonly<Record<"config" | "environment" | "unit", readonly FileContent[]>>;
}

function filesWithEncryptionOf(edited: unknown, { files, k0sConfig }: HostSettings): FileContent[] | undefined {
    const encrypted = withEncryptionOf(edited, k0sConfig);
    if (encrypted === undefined) return undefined;
    const config = files.config.map((file) => ({ ...file, content: rewriteK0sYaml(file.content ?? "", encrypted) }));
    return Object.values({ ...files, config }).flat();
}

/**
 * Computes the rollback after an interrupted update. The files on the host cannot serve as the backup, because they may
 * hold untested settings. So this function plans the reverse change, from `history` to `lastGood`. A file that
 * needs no reverse change is taken from `current`.
 */
async function planSettingsRollback(
    operation: HostOperation,
    history: readonly NodeSettings[],
    lastGood: StoredNodeSettings,
    { files: current }: HostSettings,
    deadline: Deadline,
): Promise<HostSettings> {
    const unit = await planUnitChange(operation, history, lastGood, deadline);
    const edit = configEditOf(operation, history, lastGood);
    const config = await planConfigChange(operation, edit, unit.args, deadline);
    const environment = await planEnvironmentChange(
        operation,
        history,
        { environment: lastGood.variables ?? {} },
        deadline,
    );
    // The environment of a killed create is in no state, so it cannot be restored.
    const isEnvironmentLost = lastGood.environment !== undefined && lastGood.variables === undefined;
    const files = {
        config: config.change === undefined ? current.config : [config.change],
        environment:
            isEnvironmentLost || environment.changedFiles.length === 0 ? current.environment : environment.changedFiles,
        unit: unit.change === undefined ? current.unit : [unit.change],
    };
    return { files, k0sConfig: config.after, installFlags: unit.args };
}

/**
 * Plans a change only if the `environment` input has changed. A node that another tool installed therefore keeps its
 * existing variables.
 */
async function planEnvironmentChange(
    operation: HostOperation,
    settingsHistory: readonly NodeSettings[],
    { environment }: Pick<NodeInputs, "environment">,
    deadline: Deadline,
): Promise<EnvironmentPlan> {
    const desiredHash = environmentHash(environment);
    if (settingsHistory.every((settings) => settings.environment === desiredHash))
        return { changedFiles: [], rollbackFiles: [] };
    return planEnvironment(operation, environment, deadline);
}

/** Reads MkeConfig only if the flags have changed and the cluster runs MKE. */
async function planMkeHostChange(
    operation: HostOperation,
    settingsHistory: readonly NodeSettings[],
    desiredSettings: NodeSettings,
): Promise<HostsChangePlanner | undefined> {
    const { cluster, clusterFacts } = operation;
    if (!clusterFacts.mke || !changesEntryFlags(settingsHistory, desiredSettings)) return undefined;
    const planHostsChange = planFlagsChange(settingsHistory, desiredSettings);
    const config = await cluster.kube.mke.config();
    if (config === undefined) return undefined;
    const needsPatch = planHostsChange(config.hosts, mkeHostInputsOf(operation)).kind === "patch";
    return needsPatch ? planHostsChange : undefined;
}

interface UnitPlan extends FilePlan {
    readonly needsRestart: boolean;
    readonly currentArgs: readonly string[];
    readonly args: readonly string[];
}

async function planUnitChange(
    operation: HostOperation,
    settingsHistory: readonly NodeSettings[],
    desiredSettings: NodeSettings,
    deadline: Deadline,
): Promise<UnitPlan> {
    const { kind, hostFacts } = operation;
    const [immutableFlag] = unchangeableFlags(settingsHistory, desiredSettings);
    if (immutableFlag !== undefined)
        throw settingsRefusal(operation, `${immutableFlag} cannot be changed after the service is installed`);
    const init = requireInitSystem(operation);
    const path = unitPath(init, kind);
    const content = (await readUnit(operation, init, deadline)) ?? "";
    // This names the cause if the service is missing or masked.
    if (content === "") requireStartable(operation);
    const reason = findUneditableReason(content, init, kind, hostFacts.units[kind]?.args ?? []);
    if (reason !== undefined) throw settingsRefusal(operation, `${path} ${reason}`);
    const args = parseServiceArgs(content, init) ?? [];
    const { args: newArgs, needsRestart, retainedFlags } = mergeUnitArgs(args, settingsHistory, desiredSettings);
    const plan = { currentArgs: args, args: newArgs, kept: retainedFlags };
    if (newArgs === args) return { ...plan, change: undefined, rollbackFiles: [], needsRestart: false };
    // systemd would expand `$` as a variable, so k0s would run with a value that was never validated.
    if (init === "systemd" && newArgs.some((arg) => arg.includes("$") && !args.includes(arg))) {
        throw settingsRefusal(operation, "a flag with `$` cannot be written into a unit");
    }
    const newContent = replaceServiceArgs(content, init, newArgs);
    const reparsedArgs = parseServiceArgs(newContent, init) ?? [];
    if (normalizeFlags(reparsedArgs).join("\n") !== normalizeFlags(newArgs).join("\n")) {
        throw settingsRefusal(operation, `a flag cannot be written into ${path}`);
    }
    return { ...plan, change: { path, content: newContent }, rollbackFiles: [{ path, content }], needsRestart };
}

function requireInitSystem(operation: HostOperation): InitSystem {
    const { init } = operation.hostFacts;
    if (init === "other") throw settingsRefusal(operation, "neither systemd nor OpenRC runs on the host");
    return init;
}

/**
 * Validates the new flags and configuration before any change, by running `k0s install`. With valid input, that command
 * fails only because the service already exists. `binary`: the k0s binary that will run with these settings; by
 * default, the service's current binary.
 */
export async function validateReconfigure(
    operation: HostOperation,
    plan: ReconfigurePlan,
    deadline: Deadline,
    binary?: string,
): Promise<void> {
    const { target, kind, inputs, hostFacts } = operation;
    if (plan.unit === undefined && plan.config === undefined) return;
    const [currentBinary] = hostFacts.units[kind]?.args ?? [];
    const args = await readPlannedArguments(operation, plan, deadline);
    const trialConfigFlags = plan.config === undefined ? [] : [`--config=${TRIAL_CONFIG_PATH}`];
    try {
        if (plan.config !== undefined)
            await target.writeFile(TRIAL_CONFIG_PATH, plan.config.content, CONFIG_MODE, deadline);
        const otherFlags = args.slice(1).filter((arg) => trialConfigFlags.length === 0 || !arg.startsWith("--config="));
        await target.installService(
            binary ?? currentBinary ?? inputs.k0s.installPath,
            kind,
            [...otherFlags, ...trialConfigFlags],
            deadline,
        );
    } catch (error) {
        if (!isFailure(error, "command-failed")) throw error;
        if (SERVICE_EXISTS_ERROR.test(error.evidence)) return;
        throw settingsRefusal(operation, "k0s does not accept these settings", {
            evidence: redactUserValues(error.evidence, inputs),
        });
    } finally {
        if (plan.config !== undefined) await target.removeFiles([TRIAL_CONFIG_PATH], deadline);
    }
}

/** The service's command line after the reconfiguration. Undefined if it stays the same. */
export function changedArgumentsOf(operation: HostOperation, plan?: ReconfigurePlan): readonly string[] | undefined {
    return plan?.unit && parseServiceArgs(plan.unit.content, requireInitSystem(operation));
}

export async function readPlannedArguments(
    operation: HostOperation,
    { unit }: ReconfigurePlan,
    deadline: Deadline,
): Promise<readonly string[]> {
    const init = requireInitSystem(operation);
    const content = unit?.content ?? (await readUnit(operation, init, deadline)) ?? "";
    return parseServiceArgs(content, init) ?? [];
}
