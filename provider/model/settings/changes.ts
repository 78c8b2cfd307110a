/** Lists the settings that an edit changes, each with its effect. Messages name settings, but never their values. */
import { isIPv6 } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { ErrorDetails } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { formatList } from "../../basics/text";
import { allowSettingsAdvice } from "../waivers";
import { containsCidr } from "../checks/pod-network";
import type { Drift } from "../drift";
import { listDriftedFields } from "./declared-values";
import { containsUnknown, isMissing, isObject } from "../raw-object";
import {
    AGENT_PORT,
    DEFAULT_VALUES,
    LOCAL_BALANCER_ENABLED,
    type SettingEffect,
    type SettingRow,
    findSettingRow,
    isBelowAny,
    listSettingsIn,
} from "./table";
import {
    type SettingSources,
    type SettingValues,
    declaredValuesOf,
    effectiveValuesOf,
    networkRangesOf,
} from "./values";

export interface SettingChange extends Pick<SettingRow, "effect" | "note" | "cutsOffWorkers" | "mayWiden"> {
    readonly name: string;
    /** The program does not show both values, so the cluster may turn out to have the new one already. */
    readonly isUncertain?: true;
}

/** Compares two complete configurations, such as a host's files before and after an edit. */
export function compareSettingValues(before: SettingSources, after: SettingSources): SettingChange[] {
    const values = effectiveValuesOf(after);
    return listDifferences(effectiveValuesOf(before), values).map((change) =>
        change.name === AGENT_PORT && !values.has(LOCAL_BALANCER_ENABLED)
            ? { name: AGENT_PORT, effect: "cluster" }
            : permitWiderRange(change, before, after),
    );
}

/** Every Service keeps a valid address in a range that contains the old one. Pods must stay outside it. */
function permitWiderRange(change: SettingChange, before: SettingSources, after: SettingSources): SettingChange {
    if (change.mayWiden !== true) return change;
    const [{ services: old }, { services, pods }] = [networkRangesOf(before), networkRangesOf(after)];
    const isSafe = (range: string, index: number): boolean =>
        containsCidr(range, old[index] ?? "") &&
        !pods.some((podRange) => containsCidr(range, podRange) || containsCidr(podRange, range));
    if (services.length !== old.length || !services.every(isSafe)) return change;
    const note =
        "from Kubernetes 1.33 on, Services get the added addresses only once a ServiceCIDR object covers them; " +
        "earlier API servers do not start with more than 20 host bits";
    return { ...change, effect: "node", note };
}

/** A Service that got a node's address would cut that node off, so such a range is no safe widening. */
export function findRangeOverNodes(
    before: SettingSources,
    after: SettingSources,
    nodeAddresses: readonly string[],
): SettingChange[] {
    const covers = (sources: SettingSources, address: string): boolean =>
        networkRangesOf(sources).services.some((range) =>
            containsCidr(range, `${address}/${isIPv6(address) ? 128 : 32}`),
        );
    const address = nodeAddresses.find((one) => covers(after, one) && !covers(before, one));
    if (address === undefined) return [];
    return compareSettingValues(before, after)
        .filter(({ mayWiden, effect }) => mayWiden === true && effect !== "fixed")
        .map(({ name }) => ({
            name,
            effect: "fixed",
            note: `the new range contains ${address}, the address of a node`,
        }));
}

/**
 * Compares two versions of a node's inputs, which may contain unknown values. A setting that they do not declare may have
 * any value on the host.
 */
export function compareDeclaredSettings(before: SettingSources, after: SettingSources): SettingChange[] {
    const [oldValues, newValues] = [declaredValuesOf(before), declaredValuesOf(after)];
    const effective = compareSettingValues(before, after).map(({ name }) => name);
    const unknown = [...newValues].flatMap(([name, value]) => (containsUnknown(value) ? name : []));
    const isUnknown = (name: string): boolean =>
        name.startsWith("-") ? containsUnknown(after.installFlags) : isBelowAny(name, unknown);
    return listDifferences(oldValues, newValues).flatMap((change): SettingChange[] => {
        const { name } = change;
        if (isUnknown(name)) return newValues.has(name) ? [{ ...change, isUncertain: true }, ...worstCaseOf(name)] : [];
        if (!oldValues.has(name) || !newValues.has(name)) return [{ ...change, isUncertain: true }];
        return effective.includes(name) ? [permitWiderRange(change, before, after)] : [];
    });
}

/** The restarts that a section may cause while a preview does not know its value. */
function worstCaseOf(section: string): SettingChange[] {
    return listSettingsIn(section).flatMap((name): SettingChange[] => {
        const { effect, cutsOffWorkers } = changeOf(name);
        if (effect === "node") return [{ name, effect, isUncertain: true }];
        // Messages name the section, and not each setting that it might contain.
        const change = { name: section, effect, isUncertain: true, ...omitUndefined({ cutsOffWorkers }) } as const;
        return effect === "workers" ? [change] : [];
    });
}

/** What an update does to the settings: the program's edit, and the repair of the stored drift. */
export function listUpdateChanges(
    old: SettingSources & { readonly drift: readonly Drift[] },
    news: SettingSources,
): SettingChange[] {
    const edited = compareDeclaredSettings(old, news);
    const restored = listDriftedFields(old.drift).filter((name) => !edited.some((change) => change.name === name));
    return [...edited, ...restored.map((name) => changeOf(name))];
}

function listDifferences(before: SettingValues, after: SettingValues): SettingChange[] {
    return [...new Set([...before.keys(), ...after.keys()])]
        .filter((name) => !isDeepStrictEqual(before.get(name), after.get(name)))
        .map((name) => classify(name, before.get(name), after.get(name)));
}

function classify(name: string, before: unknown, after: unknown): SettingChange {
    const isAbsent = (value: unknown): boolean => isMissing(value) || value === DEFAULT_VALUES.get(name);
    let direction: SettingRow["when"];
    if (isAbsent(after) && before !== null) direction = "removed";
    else if (isAbsent(before) && !isAbsent(after)) direction = "added";
    if (isObject(before) && isObject(after) && before["namespace"] !== after["namespace"])
        return {
            name,
            effect: "cluster",
            note: "an installed release stays in its namespace; rename the chart to reinstall it",
        };
    return changeOf(name, direction);
}

function changeOf(name: string, direction?: SettingRow["when"]): SettingChange {
    // A setting of a later k0s release may act anywhere.
    const { effect = "cluster", note, cutsOffWorkers, mayWiden } = findSettingRow(name, direction) ?? {};
    return { name, effect, ...omitUndefined({ note, cutsOffWorkers, mayWiden }) };
}

export function namesWithEffect(changes: readonly SettingChange[], ...effects: readonly SettingEffect[]): string[] {
    return [...new Set(changes.filter(({ effect }) => effects.includes(effect)).map(({ name }) => name))];
}

export function settingWarnings(changes: readonly SettingChange[]): string[] {
    return changes.flatMap(({ name, effect, note }) =>
        note === undefined || effect === "fixed" ? [] : `${name}: ${note}`,
    );
}

/** Refuses the changes of fixed settings, except for those that `permitted` names. */
export function refuseFixedSettings(
    changes: readonly SettingChange[],
    permitted: readonly string[] = [],
): ErrorDetails | undefined {
    const fixed = changes.filter(({ effect, isUncertain }) => effect === "fixed" && isUncertain !== true);
    const refused = fixed.filter(({ name }) => !isBelowAny(name, permitted));
    if (refused.length === 0) return undefined;
    const names = fixed.map(({ name }) => name);
    return {
        stage: "comparing k0s settings",
        what: `${formatList(refused.map(({ name }) => name))} cannot be changed in a running cluster`,
        evidence: refused.map(({ name, note = "" }) => `${name}: ${note}`),
        advice: ["Give it the value that the cluster has.", allowSettingsAdvice("For a planned migration", names)],
        concern: "k0s-settings",
    };
}
