/**
 * Checks that everything that the program declares has its value on the host. A difference is one of three things:
 * - The node was adopted, and never had the value. It keeps its own, with a warning.
 * - A manual change that an update undoes, as a change of settings.
 * - A manual change that is only reported, because undoing it is unsafe or not up to pulumi-mke.
 *
 * A value that the program or an unfinished update is changing is not compared. Labels, taints, and the flags, files
 * and environment that pulumi-mke itself wrote have their checks in repair.ts.
 */
import { isDeepStrictEqual } from "node:util";
import { deepPrintable, shortList } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import { type Field, formatPath, listFields, readField } from "../../model/settings/config-fields";
import type { ValueDrift } from "../../model/settings/declared-values";
import { environmentHash } from "../../model/options/environment";
import { desiredSha256 } from "../../model/options/files";
import { allFlagValues, changedFlagNames, flagNames } from "../../model/machine/flags";
import type { HostFacts, NodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { findSettingRow } from "../../model/settings/table";
import { differingNames, settingsOf } from "../host/applied-inputs";
import { missingFlags } from "../host/flag-drift";
import { findStartProblems, preventsStart } from "../host/next-start";
import { listUnappliedTaints } from "../host/taints";
import { versionProblems } from "../health/cluster-health";
import { departingControllers } from "../removal/departing-nodes";
import { ownershipMarkerOf } from "../identity/identity";
import { findChangedNodeName } from "../identity/renamed-host";
import { findNodeOfHost, k0sUnitOf } from "../identity/scenario";
import type { Facts } from "../tasks/facts";
import {
    type DifferingField,
    ENCRYPTION_RISK,
    FIXED_SETTING_RISK,
    encryptionFileOf,
    findDifferingFields,
} from "./config";
import { findDifferingFlags } from "./flags";

type NodeFacts = Facts & { readonly host: HostFacts };

interface Difference {
    readonly kind: "field" | "flag" | "variable" | "file";
    /** A setting's name as in settings/table.ts, or the path of a file. */
    readonly name: string;
    readonly message: string;
    /** Why no update restores the value. */
    readonly obstacle: string | undefined;
    readonly field?: DifferingField;
}

const MKE_OBSTACLE = "on MKE, `mkectl apply` writes it too";

/** `previous` holds the inputs of the last successful run. */
export function decideValueDrift(facts: NodeFacts, previous: NodeInputs): ValueDrift {
    const { inputs, state, host } = facts;
    const differences = listDifferences(facts, previous);
    const lacking = differences.filter((difference) => hasNeverHad(facts, difference));
    const changed = differences.filter((difference) => !lacking.includes(difference));
    const restartObstacle = findRestartObstacle(facts, changed);
    const restored = changed.filter(({ obstacle }) => (obstacle ?? restartObstacle) === undefined);
    const keyFiles = findEditedKeyFile(facts, previous);
    // An edit of any setting writes all of `k0sConfig` to k0s.yaml, also on an adopted node.
    const isEdited = differingNames(deepPrintable(settingsOf(previous)), settingsOf(inputs)).length > 0;
    const isInEdit = ({ field }: Difference): boolean => isEdited && field?.source === "k0s.yaml";
    const written = [...changed.filter((difference) => !isKept(difference)), ...(isEdited ? lacking : [])];
    const writesAll = isEdited || facts.actualValues?.config === undefined;
    const keptCandidates = writesAll ? differences.flatMap(({ field }) => field ?? []) : settledFields(facts, previous);
    const isAdopted = ownershipMarkerOf(host)?.lacking !== undefined || state.origin === "adopted";
    const stillLacking = lacking.filter((difference) => !isInEdit(difference));
    return {
        restored: restored.map(({ message }) => message),
        reported: [
            ...changed
                .filter((difference) => !restored.includes(difference))
                .filter((difference) => !isInEdit(difference) || isKept(difference))
                .map(({ message, obstacle = restartObstacle ?? "" }) => `${message} (${obstacle})`),
            ...keyFiles.map((path) => `file ${path} differs from the program (${riskObstacle(ENCRYPTION_RISK)})`),
        ],
        restoredFields: restored.flatMap(({ field }) => field ?? []),
        restoredFlags: restored.filter(({ kind }) => kind === "flag").map(({ name }) => name),
        restoresEnvironment: restored.some(({ kind }) => kind === "variable"),
        keptFields: keptCandidates.map(({ path }) => path).filter((path) => !concernsField(written, path)),
        keptFiles: keyFiles,
        lacking: isAdopted && declaresValues(inputs) ? stillLacking.map(({ name }) => name) : undefined,
    };
}

/** A fixed setting is not kept, so that an update is refused rather than restart k0s with the manual change. */
function isKept({ field, obstacle }: Difference): boolean {
    return field?.risk !== FIXED_SETTING_RISK && obstacle !== undefined;
}

function concernsField(differences: readonly Difference[], path: readonly string[]): boolean {
    return differences.some(({ field }) => isDeepStrictEqual(field?.path, path));
}

/** The value of `HostMarker.lacking` for a node that is being adopted. */
export function listLackingAtAdoption(facts: NodeFacts): string[] | undefined {
    return declaresValues(facts.inputs) ? listDifferences(facts, facts.inputs).map(({ name }) => name) : undefined;
}

/** `lacking` names the declared values that the node has never had. */
export function lackingValuesWarning(
    { host, cluster, nodeName, inputs }: NodeFacts,
    lacking: readonly string[] = [],
): string | undefined {
    const taints = listUnappliedTaints(findNodeOfHost(host, cluster, nodeName), inputs.taints);
    const names = [...lacking, ...taints.map((id) => `taint ${id}`)];
    if (names.length === 0) return undefined;
    return (
        `the node was adopted as it was, and keeps its own values instead of the program's: ${shortList(names, 20)}. ` +
        "To apply them, leave them out for one `pulumi up`, then add them again."
    );
}

function declaresValues({ k0sConfig, installFlags, environment, files }: NodeInputs): boolean {
    return [k0sConfig ?? {}, installFlags, environment, files].some((input) => Object.keys(input).length > 0);
}

/** Older releases did not record what an adopted node lacked, but their changes of settings wrote all of k0s.yaml's fields. */
function hasNeverHad({ host, state, hasPartialInputs }: NodeFacts, { name, field }: Difference): boolean {
    if (hasPartialInputs === true) return true;
    if (state.origin === "joined" || state.origin === "rebuilt") return false;
    const marker = ownershipMarkerOf(host);
    return marker?.lacking?.includes(name) ?? (field?.source !== "k0s.yaml" || marker?.applied === undefined);
}

function listDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const { host, actualValues = {}, cluster, inputs } = facts;
    const fields = findDifferingFields(settledFields(facts, previous), actualValues, k0sUnitOf(host)?.args ?? []);
    const files = isDeepStrictEqual(checksumsOf(previous), checksumsOf(inputs)) ? actualValues.differingFiles : [];
    const settings = [
        ...fields.map((field): Difference => {
            const name = formatPath(field.path);
            const message = `${name} in ${field.source} differs from the program`;
            return { kind: "field", name, message, obstacle: field.risk && riskObstacle(field.risk), field };
        }),
        ...listFlagDifferences(facts, previous),
        ...listVariableDifferences(facts, previous),
    ];
    return [
        ...settings.map((setting) => (cluster.mke ? { ...setting, obstacle: MKE_OBSTACLE } : setting)),
        ...(files ?? []).map((name): Difference => {
            const message = `file ${name} differs from the program`;
            return { kind: "file", name, message, obstacle: "pulumi-mke did not create it" };
        }),
    ];
}

function riskObstacle(risk: string): string {
    return `restoring it would ${risk}`;
}

/** The settings that the host may have now, or has had since the last successful run. */
function settingsHistory({ host, inputs }: NodeFacts, previous: NodeInputs): NodeSettings[] {
    const marker = ownershipMarkerOf(host);
    const recorded = marker?.owner === inputs.owner ? [marker.applied ?? [], marker.operation?.settings ?? []] : [];
    // The probe has replaced the control characters in the marker.
    return [deepPrintable(settingsOf(previous)), ...recorded.flat()];
}

function settledFields(facts: NodeFacts, previous: NodeInputs): Field[] {
    const { k0sConfig } = facts.inputs;
    const [current, history] = [deepPrintable(k0sConfig), settingsHistory(facts, previous)];
    return listFields(k0sConfig).filter(({ path }) =>
        history.every((settings) => isDeepStrictEqual(readField(settings.k0sConfig, path), readField(current, path))),
    );
}

function listFlagDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const { host, inputs, state, actualValues } = facts;
    const { installFlags } = inputs;
    const args = k0sUnitOf(host)?.args ?? [];
    if (installFlags.length === 0 || args.length === 0) return [];
    const marker = ownershipMarkerOf(host);
    // The marker shows how `k0s install` has spelled the flags of a join.
    const installed = state.origin === "adopted" ? [] : (marker?.flags ?? []);
    const skipped = [
        ...settingsHistory(facts, previous).flatMap((old) => changedFlagNames(old.installFlags, installFlags)),
        ...missingFlags(marker, args, installFlags),
        ...flagNames(installed).filter((name) =>
            isDeepStrictEqual(allFlagValues(installed, name), allFlagValues(args, name)),
        ),
    ];
    const serviceObstacle = actualValues?.service?.isEditable
        ? undefined
        : "its command is not as `k0s install` wrote it";
    return findDifferingFlags(args, installFlags)
        .filter((name) => !skipped.includes(name))
        .map((name) => ({
            kind: "flag",
            name,
            message: `flag ${name} of the k0s service differs from the program`,
            obstacle: fixedObstacle(name) ?? serviceObstacle,
        }));
}

function listVariableDifferences(facts: NodeFacts, previous: NodeInputs): Difference[] {
    const hash = environmentHash(facts.inputs.environment);
    if (settingsHistory(facts, previous).some(({ environment }) => environment !== hash)) return [];
    return (facts.actualValues?.service?.differingVariables ?? []).map((variable) => ({
        kind: "variable",
        name: `environment.${variable}`,
        message: `variable ${variable} of the k0s service differs from the program`,
        obstacle: fixedObstacle(`environment.${variable}`),
    }));
}

function fixedObstacle(name: string): string | undefined {
    return findSettingRow(name)?.effect === "fixed" ? riskObstacle(FIXED_SETTING_RISK) : undefined;
}

function checksumsOf({ files }: NodeInputs): Record<string, string | undefined> {
    return Object.fromEntries(Object.entries(files).map(([path, file]) => [path, desiredSha256(file)]));
}

/** The file with the API server's encryption keys, if pulumi-mke wrote it and an administrator has edited it since. */
function findEditedKeyFile({ host, inputs, actualValues }: NodeFacts, previous: NodeInputs): string[] {
    const path = encryptionFileOf(actualValues?.config);
    const actualSum = host.files?.[path]?.sum;
    if (actualSum === undefined) return [];
    const declaredSum = checksumsOf(inputs)[path];
    const isSettled =
        declaredSum !== undefined &&
        declaredSum === checksumsOf(previous)[path] &&
        ownershipMarkerOf(host)?.files?.[path]?.startsWith(declaredSum) === true;
    return isSettled && actualSum !== declaredSum ? [path] : [];
}

/** Why the node must not restart to restore a value now. The update would be refused, and so fail the run. */
function findRestartObstacle(facts: NodeFacts, changed: readonly Difference[]): string | undefined {
    const { cluster, inputs, state, run, brokenFiles = [] } = facts;
    if (changed.length === 0) return undefined;
    const fixed = changed.find(({ field }) => field?.risk === FIXED_SETTING_RISK);
    if (fixed !== undefined) return `a restart would also apply the changed ${fixed.name}`;
    if (findStartProblems(facts.host).some(preventsStart)) return "k0s would not come back from a restart";
    if (brokenFiles.length > 0) return `a restart may fail because of ${shortList(brokenFiles)}`;
    if (findChangedNodeName(facts.host, facts.nodeName) !== undefined) return "a restart would rename the kubelet";
    if (versionProblems(cluster, { nodeNames: [], memberIds: [] }).length > 0)
        return "the controllers run different versions";
    if (facts.isClusterBusy === true) return "another tool is working on the cluster";
    if (inputs.role === "worker") return undefined;
    if (cluster.members.some(({ id, health }) => memberIdToHex(id) !== state.memberId && health !== "healthy"))
        return "another etcd member is not healthy";
    const isRemoving = departingControllers(cluster, inputs.owner, run.departures).length > 0;
    return isRemoving ? "this run removes a controller" : undefined;
}
