/**
 * Finds the settings of a node that a new node lacks (safety.md 43). For example, an administrator has labelled w1 with
 * kubectl. Adoption keeps the label, but w1's successor is built from the program, and so does not get it.
 */
import type { NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs, Role } from "../../model/inputs";
import { DATA_DIR } from "../../model/machine/flags";
import type { LackingSetting, LocalSetting } from "../../model/machine/local-settings";
import { TAINTS_ANNOTATION } from "../host/names";
import { managedKeysOf } from "../host/node-metadata";
import { isControlPlaneTaint, parseTaint, taintId } from "../host/taints";
import { ownershipMarkerOf } from "../identity/identity";
import { k0sUnitOf } from "../identity/scenario";
import {
    concernsKubelet,
    enablesCloudProvider,
    hasDefaultValue,
    isCloudProviderSetting,
    labelKeysOf,
    NO_TAINTS_FLAG,
    settingsOfFlags,
} from "./flags";
import { listOwnAnnotations, listOwnLabels, listOwnTaints } from "./node-metadata";

/** What is known of a node's set-up. */
export interface NodeSetup {
    readonly role: Role;
    readonly node: NodeObject | undefined;
    /** Undefined if the host cannot be read. */
    readonly host: HostFacts | undefined;
    /** The settings in the host's files: variables, drop-ins and static pods. */
    readonly fileSettings: readonly LocalSetting[];
}

export type HostSetup = Pick<NodeSetup, "host" | "fileSettings">;

/** What a new node has, or would have. */
export interface Supply {
    /** The program's choices. Another value replaces the old node's, because the program's own edit is intended. */
    readonly declared: readonly LocalSetting[];
    /** What the node inherits, or was seen to have. Only the same value counts. */
    readonly present: readonly LocalSetting[];
    /** The program gives the new node no kubelet, and so gives up the kubelet's settings. */
    readonly lacksKubelet?: boolean;
}

export type DeclaringInputs = Pick<
    NodeInputs,
    | "role"
    | "labels"
    | "annotations"
    | "taints"
    | "startupTaints"
    | "installFlags"
    | "dataDir"
    | "kubeletRootDir"
    | "environment"
    | "files"
>;

/** The node's settings that neither its `inputs` nor an earlier run's inputs have chosen. Omits defaults. */
export function findUndeclared(setup: NodeSetup, inputs: DeclaringInputs): LocalSetting[] {
    const declared = [...declaredBy(inputs), ...recordedAsManaged(setup)];
    const settings = listSettings(setup).filter((setting) => !hasDefaultValue(setting));
    const lacking = findLacking(settings, { declared, present: [], lacksKubelet: setup.role === "controller" });
    return lacking.filter(({ isOverridden }) => isOverridden !== true);
}

export function findLacking(settings: readonly LackingSetting[], supply: Supply): LackingSetting[] {
    const declaredKeys = new Set(supply.declared.map(keyOf));
    const isDeclared = (setting: LocalSetting): boolean =>
        declaredKeys.has(keyOf(setting)) ||
        (setting.path !== undefined && declaredKeys.has(setting.path)) ||
        (setting.followsDataDir === true && declaredKeys.has("data directory"));
    const values = new Set([...supply.declared, ...supply.present].map(keyWithValue));
    return settings
        .filter((setting) => supply.lacksKubelet !== true || !concernsKubelet(setting))
        .filter((setting) => !values.has(keyWithValue(setting)))
        .flatMap((setting): LackingSetting[] => {
            if (!isDeclared(setting)) return [setting];
            return setting.kind === "label" ? [{ ...setting, isOverridden: true }] : [];
        });
}

export function listSettings({ role, node, host, fileSettings }: NodeSetup): LocalSetting[] {
    const args = (host && k0sUnitOf(host)?.args) ?? [];
    const flags = host === undefined ? [] : settingsOfFlags(args);
    if (node === undefined) return [...flags, ...fileSettings];
    const isController = role !== "worker";
    // Removing k0s's taint with kubectl has the effect of the flag, but only on this Node.
    const isUntainted = isController && !node.taints.some(isControlPlaneTaint);
    return [
        ...listOwnLabels(node, labelKeysOf(args), isController),
        ...listOwnAnnotations(node),
        ...listOwnTaints(node, isController),
        ...flags.filter(({ name }) => !isUntainted || name !== NO_TAINTS_FLAG),
        ...(isUntainted ? [{ kind: "flag", name: NO_TAINTS_FLAG, value: "true" } as const] : []),
        ...fileSettings,
    ];
}

export function declaredBy(inputs: DeclaringInputs): LocalSetting[] {
    const { labels, taints, startupTaints = [], installFlags, dataDir, kubeletRootDir, environment, files } = inputs;
    return [
        ...Object.entries(labels).map(([name, value]): LocalSetting => ({ kind: "label", name, value })),
        ...named("annotation", Object.keys(inputs.annotations ?? {})),
        ...named("taint", [...taints, ...startupTaints].map(parseTaint).map(taintId)),
        ...settingsOfDeclaredFlags(installFlags),
        // The default `dataDir` counts as unset.
        ...named("data directory", dataDir === DATA_DIR ? [] : [dataDir]),
        ...named("kubelet directory", kubeletRootDir === undefined ? [] : [kubeletRootDir]),
        ...named("variable", Object.keys(environment)),
        ...namedFiles(Object.keys(files)),
    ];
}

/** The state may be behind after a killed run, and `inspect` may have no state at all. */
function recordedAsManaged({ node, host }: NodeSetup): LocalSetting[] {
    const marker = host && ownershipMarkerOf(host);
    return [
        ...named("label", managedKeysOf(node, "labels")),
        ...named("annotation", managedKeysOf(node, "annotations")),
        ...named("taint", node?.annotations[TAINTS_ANNOTATION]?.split(",") ?? []),
        ...settingsOfDeclaredFlags(marker?.flags ?? []),
        ...namedFiles([...Object.keys(marker?.files ?? {}), ...(marker?.put?.files ?? [])]),
    ];
}

/** Omits the directories that `settingsOfFlags` assumes if no flag names them. */
function settingsOfDeclaredFlags(flags: readonly string[]): LocalSetting[] {
    return settingsOfFlags(flags).filter((setting) => !isDirectory(setting) || !hasDefaultValue(setting));
}

function named(kind: LocalSetting["kind"], names: readonly string[]): LocalSetting[] {
    return names.map((name) => ({ kind, name, value: "" }));
}

/** Files are matched by their paths, so their kind does not matter. */
function namedFiles(paths: readonly string[]): LocalSetting[] {
    return paths.map((path) => ({ kind: "static pod", name: path, value: "", path }));
}

function isDirectory({ kind }: LocalSetting): boolean {
    return kind === "data directory" || kind === "kubelet directory";
}

/** Settings with the same key are values of the same thing. */
function keyOf(setting: LocalSetting): string {
    const { kind, name, path } = setting;
    if (isCloudProviderSetting(setting)) return "cloud provider";
    if (isDirectory(setting)) return kind;
    return name === path ? path : `${kind} ${name}`;
}

/** The order of a list's entries does not matter, and neither does the name of a file. */
function keyWithValue(setting: LocalSetting): string {
    const { kind, name, value, path } = setting;
    if (isCloudProviderSetting(setting)) return `${keyOf(setting)} ${enablesCloudProvider(setting)}`;
    return `${kind} ${name === path ? "" : name} ${value.split(",").sort().join()}`;
}
