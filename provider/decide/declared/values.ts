/** Gives each declared value that differs on the host one outcome, from the table `OUTCOMES`. */
import { isDeepStrictEqual } from "node:util";
import { adviceText } from "../../basics/errors";
import { formatMessage } from "../../basics/message";
import { formatList, deepPrintable, shortList } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import type { Drift } from "../../model/drift";
import type { NodeInputs } from "../../model/inputs";
import { readReplacedValues } from "../../model/settings/config-edit";
import { formatPath } from "../../model/settings/config-fields";
import type { ValueDrift } from "../../model/settings/declared-values";
import { findSettingRow, isReadAtStart } from "../../model/settings/table";
import { differingNames, findUnappliedSettings, settingsOf } from "../host/applied-inputs";
import { findStartProblems, preventsStart } from "../host/next-start";
import { listUnappliedTaints } from "../host/taints";
import { versionProblems } from "../health/cluster-health";
import { departingControllers } from "../removal/departing-nodes";
import { ownershipMarkerOf } from "../identity/identity";
import { findChangedNodeName } from "../identity/renamed-host";
import { findNodeOfHost } from "../identity/scenario";
import { encryptionFileOf, FIXED_SETTING_RISK } from "./config";
import {
    type Difference,
    type NodeFacts,
    listFileDifferences,
    listSettingDifferences,
    settledFields,
    WORKERS_OBSTACLE,
} from "./differences";

/**
 * - `never-had`: the node was adopted without the value. All other cases are manual changes.
 * - `fixed`: the field cannot change in a running cluster.
 * - `unsafe`: restoring this value would do harm, or is not up to pulumi-mke.
 * - `blocked`: the node must not restart now.
 */
type Case = "never-had" | "fixed" | "unsafe" | "blocked" | "restorable";

/**
 * - `edit`: the value is in k0s.yaml, and the program has changed a setting, which writes all of `k0sConfig` there.
 * - `unannounced`: writing the value needs a restart that the preview has not shown.
 * - `repair`: any other update, and a refresh.
 */
type Occasion = "repair" | "edit" | "unannounced";

/**
 * - `restore`: written as a change of settings, whose rollback returns to the manual value.
 * - `apply`: written for the first time.
 * - `refuse`: reported. A change of settings tries to write it and is refused, so k0s never starts with the manual value.
 * - `report`, `advise`: left alone, with reported drift that names the obstacle, or the way to apply the value.
 * - `postpone`: left alone until the next update.
 */
type Outcome = "restore" | "apply" | "refuse" | "report" | "advise" | "postpone";

const OUTCOMES: Readonly<Record<Case, Readonly<Record<Occasion, Outcome>>>> = {
    "never-had": { repair: "advise", edit: "apply", unannounced: "advise" },
    fixed: { repair: "refuse", edit: "refuse", unannounced: "report" },
    unsafe: { repair: "report", edit: "report", unannounced: "report" },
    blocked: { repair: "report", edit: "restore", unannounced: "report" },
    restorable: { repair: "restore", edit: "restore", unannounced: "postpone" },
};

/** `previous` holds the inputs of the last successful run. `mayRestart`: the node's `diff` has announced a restart. */
export function decideValueDrift(facts: NodeFacts, previous: NodeInputs, mayRestart = true): ValueDrift {
    const { inputs, state, host } = facts;
    const differences = [...listSettingDifferences(facts, previous), ...listFileDifferences(facts, previous)];
    const restartObstacle = findRestartObstacle(facts, differences);
    const isEdit = mayRestart && differingNames(deepPrintable(settingsOf(previous)), settingsOf(inputs)).length > 0;
    const outcomeOf = (difference: Difference): Outcome => {
        const row = OUTCOMES[classify(facts, difference, restartObstacle)];
        if (difference.obstacle === WORKERS_OBSTACLE || (!mayRestart && needsRestart(difference)))
            return row.unannounced;
        return isEdit && difference.field?.source === "k0s.yaml" ? row.edit : row.repair;
    };
    const decided = differences.map((difference) => ({ ...difference, outcome: outcomeOf(difference) }));
    const select = (...outcomes: Outcome[]): Difference[] =>
        decided.filter(({ outcome }) => outcomes.includes(outcome));
    const restored = select("restore");
    const written = namesOf(select("restore", "apply", "refuse"));
    // A repair also leaves the matching fields as they are spelled.
    const writesAll = isEdit || facts.actualValues?.config === undefined;
    const fields = writesAll ? differences.flatMap(({ field }) => field ?? []) : settledFields(facts, previous);
    const isAdopted = ownershipMarkerOf(host)?.lacking !== undefined || state.origin === "adopted";
    const lacking = isAdopted && declaresValues(inputs) ? namesOf(select("advise")) : undefined;
    return {
        restored: restored.map(({ drift }) => drift),
        reported: [
            ...select("report", "refuse").map(({ drift, obstacle = restartObstacle ?? "" }) => ({
                ...drift,
                obstacle,
            })),
            ...lackingValuesDrift(facts, previous, lacking),
        ],
        restoredFields: restored.flatMap(({ field }) => field ?? []),
        restoredFlags: namesOf(restored.filter(({ kind }) => kind === "flag")),
        restoresEnvironment: restored.some(({ kind }) => kind === "variable"),
        keptFields: fields.map(({ path }) => path).filter((path) => !written.includes(formatPath(path))),
        keptFiles: namesOf(differences.filter(({ kind }) => kind === "key-file")),
        lacking,
    };
}

/** The manual changes that an update restores, provided that the node may restart. */
export function listRestorable(facts: NodeFacts): Difference[] {
    return listSettingDifferences(facts, facts.inputs).filter((setting) => classify(facts, setting) === "restorable");
}

function classify(facts: NodeFacts, difference: Difference, restartObstacle?: string): Case {
    if (hasNeverHad(facts, difference)) return "never-had";
    if (difference.field?.risk === FIXED_SETTING_RISK) return "fixed";
    if (difference.obstacle !== undefined) return "unsafe";
    return restartObstacle === undefined ? "restorable" : "blocked";
}

function needsRestart({ name, field }: Difference): boolean {
    return field?.source !== "the ClusterConfig object" || isReadAtStart(name);
}

function namesOf(differences: readonly Difference[]): string[] {
    return differences.map(({ name }) => name);
}

/** The value of `HostMarker.lacking` for a node that is being adopted. */
export function listLackingAtAdoption(facts: NodeFacts): string[] | undefined {
    const differences = [...listSettingDifferences(facts, facts.inputs), ...listFileDifferences(facts, facts.inputs)];
    return declaresValues(facts.inputs) ? namesOf(differences.filter(({ kind }) => kind !== "key-file")) : undefined;
}

/** The adoption's warning. `lacking` names the declared values that the node has never had. */
export function lackingValuesWarning(facts: NodeFacts, lacking: readonly string[] = []): string | undefined {
    const names = [...lacking, ...listLackingTaints(facts)];
    if (names.length === 0) return undefined;
    return formatMessage({
        what: "the node was adopted as it was, and keeps its own values instead of the program's",
        evidence: formatList(names),
        advice: [...groupByAdvice(facts, names).keys()],
    });
}

/** The same as drift, with one entry for each way to end it. Omits the taints if this update sets them. */
function lackingValuesDrift(facts: NodeFacts, previous: NodeInputs, lacking: readonly string[] = []): Drift[] {
    const { host, inputs, hasPartialInputs } = facts;
    // The inputs of a hosts file are not those that the node's owner has applied.
    if (hasPartialInputs === true) return [];
    const setsTaints =
        !isDeepStrictEqual(previous.taints, inputs.taints) || findUnappliedSettings(host, inputs).includes("taints");
    const groups = groupByAdvice(facts, [...lacking, ...(setsTaints ? [] : listLackingTaints(facts))]);
    return [...groups].map(([advice, names]) => ({
        kind: "never-had",
        subject: formatList(names),
        advice: advice.replaceAll("\n", " "),
    }));
}

function listLackingTaints({ host, cluster, nodeName, inputs }: NodeFacts): string[] {
    return listUnappliedTaints(findNodeOfHost(host, cluster, nodeName), inputs.taints).map((id) => `taint ${id}`);
}

function groupByAdvice({ actualValues }: NodeFacts, names: readonly string[]): Map<string, string[]> {
    return Map.groupBy(names, (name) => applyAdviceFor(name, encryptionFileOf(actualValues?.config)));
}

/** No update overwrites a file that pulumi-mke did not create, or changes a fixed setting. */
function applyAdviceFor(name: string, keyFile: string): string {
    if (name === keyFile)
        return `Do not overwrite ${name}, which has the keys of the stored Secrets: put the host's content into the program first.`;
    if (name.startsWith("/"))
        return adviceText([
            "To apply a file, write the program's content to that path on the host.",
            "To keep it, put the host's content into the program.",
        ]);
    return findSettingRow(name)?.effect === "fixed"
        ? `${name} cannot change in a running cluster, so delete it from the program.`
        : "To apply settings and taints, leave them out for one `pulumi up`, then add them again.";
}

function declaresValues({ k0sConfig, installFlags, environment, files }: NodeInputs): boolean {
    return [k0sConfig ?? {}, installFlags, environment, files].some((input) => Object.keys(input).length > 0);
}

function hasNeverHad(facts: NodeFacts, { kind, name, field }: Difference): boolean {
    const { host, state, hasPartialInputs, actualValues: { config = {} } = {} } = facts;
    if (kind === "key-file") return false;
    if (hasPartialInputs === true) return true;
    if (state.origin === "joined" || state.origin === "rebuilt") return false;
    const { lacking, applied } = ownershipMarkerOf(host) ?? {};
    if (lacking !== undefined) return lacking.includes(name);
    // Older releases did not record `lacking`. Their edits of `k0sConfig` wrote all fields, and left a record in k0s.yaml.
    // `applied` alone proves nothing, because a mere restart sets it too.
    return field?.source !== "k0s.yaml" || applied === undefined || readReplacedValues(config).values.length === 0;
}

/** Why the node must not restart to restore a value now. The update would be refused, and so fail the run. */
function findRestartObstacle(facts: NodeFacts, differences: readonly Difference[]): string | undefined {
    const { cluster, inputs, state, run, brokenFiles = [] } = facts;
    if (differences.length === 0) return undefined;
    const fixed = differences.find((difference) => classify(facts, difference) === "fixed");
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
