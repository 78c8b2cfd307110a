/** Plans the edit of a controller's k0s.yaml and, with dynamic configuration, of the ClusterConfig object. */
import { isDeepStrictEqual } from "node:util";
import { applyConfigChange, withoutConflictingBalancer } from "../../adapters/k0s/config";
import { configPathOf } from "../../adapters/k0s/paths";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import type { Deadline } from "../../basics/deadline";
import { API_SERVER_ANNOTATION } from "../../decide/host/names";
import { findFailingProcesses } from "../../decide/host/processes";
import { isWorker } from "../../decide/health/other-nodes";
import { type SettingChange, compareSettingValues } from "../../model/settings/changes";
import { editClusterConfig } from "../../decide/settings/cluster-config";
import { serverOfUrl } from "../../model/addresses";
import type { ConfigEdit } from "../../model/settings/config-edit";
import { formatPath } from "../../model/settings/config-fields";
import { usesDynamicConfig } from "../../model/machine/flags";
import type { NodeSettings } from "../../model/host";
import { type RawObject, isObject } from "../../model/raw-object";
import { type HostOperation, declarerOf } from "../operation";
import type { FilePlan } from "./file-content";
import { settingsRefusal } from "./settings-refusal";

export interface ConfigPlan extends FilePlan {
    /** The parsed file before and after the edit. */
    readonly before: unknown;
    readonly after: unknown;
}

/** The history starts with the last settings that worked. */
export function configEditOf(
    operation: HostOperation,
    [lastGood, ...attempted]: readonly NodeSettings[],
    desired: NodeSettings,
): ConfigEdit {
    return {
        desired: desired.k0sConfig,
        lastGood: lastGood?.k0sConfig,
        attempted: attempted.map(({ k0sConfig }) => k0sConfig),
        declarer: declarerOf(operation),
        untouched: operation.valueChanges?.keptFields ?? [],
        isRepair: findFailingProcesses(operation.hostFacts).length > 0,
    };
}

export async function planConfigChange(
    operation: HostOperation,
    edit: ConfigEdit,
    args: readonly string[],
    deadline: Deadline,
): Promise<ConfigPlan> {
    const { target, cluster, clusterFacts, kind, peerAddress } = operation;
    const unchanged = { change: undefined, rollbackFiles: [], kept: [], before: undefined, after: undefined };
    if (kind === "worker") return unchanged;
    const path = configPathOf(args);
    const currentContent = (await target.readFile(path, deadline))?.toString("utf8");
    if (
        currentContent === undefined &&
        [edit.desired, edit.lastGood, ...edit.attempted].every((config) => config === undefined)
    )
        return unchanged;
    const before = parseOrRefuse(operation, path, currentContent);
    const workerServers = clusterFacts.nodes
        .filter((node) => isWorker(node, clusterFacts))
        .map(({ annotations }) => serverOfUrl(annotations[API_SERVER_ANNOTATION]));
    const { content, kept } = applyConfigChange(
        currentContent,
        { helperConfig: cluster.config, address: peerAddress, workerServers },
        edit,
    );
    const plan = { ...unchanged, kept: kept.map(formatPath), before, after: parseK0sYaml(content) };
    if (content === currentContent) return plan;
    return { ...plan, change: { path, content }, rollbackFiles: [{ path, content: currentContent }] };
}

/** Discards the parser's error, because it may quote secrets from the file. */
function parseOrRefuse(operation: HostOperation, path: string, text = ""): unknown {
    try {
        return parseK0sYaml(text);
    } catch {
        throw settingsRefusal(operation, `${path} is not YAML`);
    }
}

export interface DynamicConfigPlan {
    readonly current: RawObject;
    /** The new ClusterConfig object, or undefined if it needs no change. */
    readonly object: RawObject | undefined;
    readonly changes: readonly SettingChange[];
}

/** Returns undefined if k0s, started with `args`, takes its cluster-wide settings from k0s.yaml. */
export async function planDynamicConfig(
    { cluster, hostFacts }: HostOperation,
    edit: ConfigEdit,
    args: readonly string[],
): Promise<DynamicConfigPlan | undefined> {
    const current = usesDynamicConfig(args) ? await cluster.kube.dynamicConfig() : undefined;
    if (!isObject(current)) return undefined;
    // While dynamic configuration was disabled, the object has missed the program's edits, so all fields count as changed.
    const wasDynamic = usesDynamicConfig(hostFacts.units.controller?.args ?? []);
    const attempted = wasDynamic ? edit.attempted : [...edit.attempted, undefined];
    const object = editClusterConfig(current, withoutConflictingBalancer({ ...edit, attempted }, current));
    return {
        current,
        object: isDeepStrictEqual(object, current) ? undefined : object,
        changes: compareSettingValues({ k0sConfig: current }, { k0sConfig: object }),
    };
}
