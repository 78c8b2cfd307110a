import { isDeepStrictEqual } from "node:util";
import { rowLog } from "../basics/diagnostics";
import { normalAddress } from "../model/addresses";
import { STORED_LIMIT } from "../model/cascade";
import { sameFlags } from "../model/flags";
import { kindOf } from "../model/inputs";
import { STORED_MANIFEST } from "../model/manifest";
import { type Log, silentLog } from "../basics/log";
import { shortList } from "../basics/text";
import { completeInputs } from "../inputs/check";
import { type Effect, NODE_FIELDS } from "../inputs/schema";
import { withCurrentDefaults, migratedOwner } from "./earlier-defaults";
import { hasNewerSchema, migrated, migratedOutputs, schemaVersionOf } from "./migrations";
import { type Bag, bagOf, holdsUnknown, isBag, textOf, UNKNOWN } from "../model/bag";
import { inputsOf, diagnosticRowOf } from "./outputs";

export interface DiffResult {
    readonly changes: boolean;
    readonly replaces: string[];
    readonly deleteBeforeReplace: boolean;
}

export interface Difference extends DiffResult {
    /** A one-line reason that quotes no input values. Undefined if nothing changes. */
    readonly reason: string | undefined;
}

/** Returns the final text of the log line that announces a change, or undefined to log nothing. */
export type Explain = (line: string, result: DiffResult, reason: string) => string | undefined;

const NOTHING: DiffResult = { changes: false, replaces: [], deleteBeforeReplace: false };
const UPDATE: DiffResult = { changes: true, replaces: [], deleteBeforeReplace: false };

/** Limits the input names in a log line, to keep it readable. */
const NAMES_SHOWN = 8;

/**
 * Compares the stored outputs with the validated inputs, without contacting any host. It never throws, because an error
 * here would also fail `pulumi refresh`.
 */
export function diff(olds: Bag, news: Bag, log?: Log, explain: Explain = (line) => line): DiffResult {
    try {
        const { reason, ...result } = difference(olds, news);
        const what = result.replaces.length > 0 ? "replaced" : "updated";
        const line = reason === undefined ? undefined : explain(`will be ${what}: ${reason}`, result, reason);
        if (line !== undefined) (log ?? logOf(news)).line(line);
        return result;
    } catch {
        // Fall back to an update, which checks everything again and can report what is wrong with the state.
        return UPDATE;
    }
}

/** Decides between no change, an update and a replacement. Unlike `diff`, it logs nothing and may throw. */
export function difference(olds: Bag, news: Bag): Difference {
    if (hasNewerSchema(olds)) return { ...UPDATE, reason: "its state was written by a later version of pulumi-mke" };
    const comparison = comparisonOf(olds, news);
    const changed = changesBetween(comparison);
    const replaces = changed.filter((property) => replacesNode(property, comparison));
    if (replaces.length > 0) {
        const deleteBeforeReplace = collidesWithOldNode(comparison.olds, comparison.news);
        return { changes: true, replaces, deleteBeforeReplace, reason: describeChanges(replaces, comparison) };
    }
    const reasons = [
        ...reasonsInState(comparison.olds),
        ...(changed.length > 0 ? [describeChanges(changed, comparison)] : []),
    ];
    return reasons.length > 0 ? { ...UPDATE, reason: reasons.join("; ") } : { ...NOTHING, reason: undefined };
}

/**
 * The names of the changed inputs. An unknown value counts as changed. `olds`: stored outputs; `news`: validated
 * inputs.
 */
export function changedInputs(olds: Bag, news: Bag): string[] {
    return changesBetween(comparisonOf(olds, news));
}

/** Whether `update` only has to store these inputs, without contacting any host. */
export function isStoredOnly(changed: readonly string[]): boolean {
    return changed.every((property) => effectOf(property) === "store");
}

/** True if `restartTriggers` has changed to a non-empty value. Removing or emptying it restarts nothing. */
export function requestsRestart(before: Restartable, { restartTriggers = [] }: Restartable): boolean {
    return ![[], before.restartTriggers].some((same) => isDeepStrictEqual(restartTriggers, same));
}

interface Restartable {
    readonly restartTriggers?: unknown;
}

/**
 * What a change of this input causes, such as an update or a replacement. Undefined for a property that is not an input
 * of either kind of node; such a property never causes a replacement.
 */
function effectOf(property: string): Effect | undefined {
    return (NODE_FIELDS.controller[property] ?? NODE_FIELDS.worker[property])?.effect;
}

/**
 * Migrates both sides to the current schema and applies defaults. `news` needs this too: after a refresh, Pulumi passes
 * the stored inputs, which an older release may have written.
 */
function comparisonOf(stored: Bag, given: Bag): Comparison {
    const olds = migratedOutputs(stored);
    const inputs = migrated(given, schemaVersionOf(stored));
    const news: Bag = { ...inputs, ...completeInputs(kindOf(inputs["role"]), inputs) };
    const before = { ...inputsOf(olds), owner: migratedOwner(olds, news) };
    return { olds, before: withCurrentDefaults(before, news), news };
}

function changesBetween({ olds, before, news }: Comparison): string[] {
    const names = new Set([...Object.keys(before), ...Object.keys(news)]);
    for (const internal of ["__provider", "intent", "lifecycle", STORED_MANIFEST, STORED_LIMIT]) names.delete(internal);
    const changed = [...names].filter((name) => !isSame(name, before[name], news[name]));
    return hasStaleRecord(olds, news) ? [...changed, "lifecycle"] : changed;
}

/**
 * A controller's resource options, such as `protect`, are recorded in the cluster, so changing them requires an update
 * (safety.md 25). State without `lifecycle` needs no update.
 */
function hasStaleRecord({ role, lifecycle }: Bag, news: Bag): boolean {
    if (role === "worker" || lifecycle === undefined) return false;
    // Earlier releases did not record `resetsOnDestroy`, so its absence alone causes no update.
    const { resetsOnDestroy: _, ...older } = bagOf(news["lifecycle"]);
    return !isDeepStrictEqual(lifecycle, news["lifecycle"]) && !isDeepStrictEqual(lifecycle, older);
}

function isSame(name: string, before: unknown, after: unknown): boolean {
    if (isDeepStrictEqual(before, after)) return true;
    if (name === "files") return isDeepStrictEqual(withoutSources(before), withoutSources(after));
    return name === "installFlags" && isFlags(before) && isFlags(after) && sameFlags(before, after);
}

/** Drops the local `source` path of each hashed file, so that moving the source causes no diff. */
function withoutSources(files: unknown): unknown {
    if (!isBag(files)) return files;
    const named = Object.entries(files).map(([path, file]) => {
        if (!isBag(file) || file["sha256"] === undefined) return [path, file];
        const { source: _, ...rest } = file;
        return [path, rest];
    });
    return Object.fromEntries(named) as Bag;
}

/** False if any flag is unknown in a preview. */
function isFlags(value: unknown): value is readonly string[] {
    return Array.isArray(value) && value.every((flag) => typeof flag === "string") && !holdsUnknown(value);
}

/** `olds` holds the stored outputs, `before` the previous inputs taken from them, and `news` the new inputs. */
interface Comparison {
    readonly olds: Bag;
    readonly before: Bag;
    readonly news: Bag;
}

function replacesNode(property: string, comparison: Comparison): boolean {
    if (effectOf(property) !== "replace" || matchesRunningValue(property, comparison)) return false;
    if (property === "privateAddress" && !isPeerAddressKnown(comparison)) return false;
    return !isDeepStrictEqual(...effectiveValues(property, comparison));
}

/**
 * A change of `privateAddress` causes a replacement only for a controller whose etcd peer address is known: one that
 * has a member or is joining. A worker's stored address only helps to recognise its machine.
 */
function isPeerAddressKnown({ olds, news }: Comparison): boolean {
    return news["role"] !== "worker" && (olds["memberId"] !== undefined || olds["status"] === "joining");
}

/**
 * Whether the new value is what k0s already uses. Such a change corrects the input, and replaces nothing (safety.md
 * 15).
 */
function matchesRunningValue(property: string, { olds, news }: Comparison): boolean {
    if (property === "privateAddress")
        return isSetAndEqual(firstAddress(olds["peerAddress"]), firstAddress(news[property]));
    const { dataDir, kubeletRootDir } = bagOf(olds["directories"]);
    if (property === "dataDir") return dataDir !== undefined && news["dataDir"] === dataDir;
    return property === "kubeletRootDir" && kubeletRootDir !== undefined && kubeletRoot(news) === kubeletRootDir;
}

/** The effective old and new values, so that setting an input to the value already in use does not replace the node. */
function effectiveValues(property: string, { olds, before, news }: Comparison): [before: unknown, after: unknown] {
    switch (property) {
        // If the input is removed, the node keeps its name, because the default depends on the host.
        case "nodeName":
            return [olds["nodeName"], news["nodeName"] ?? olds["nodeName"]];
        case "host":
            return [firstAddress(before["host"]), firstAddress(news["host"])];
        case "privateAddress":
            return [addressOf(olds), firstAddress(news["privateAddress"]) ?? addressOf(olds)];
        // Use the old `dataDir` on both sides, so that changing it is not also reported as a change of
        // `kubeletRootDir`.
        case "kubeletRootDir": {
            const current = before[property] ?? bagOf(olds["directories"])[property] ?? kubeletRoot(before);
            return [current, kubeletRoot({ ...news, dataDir: before["dataDir"] })];
        }
        default:
            return [before[property], news[property]];
    }
}

function addressOf(olds: Bag): unknown {
    return firstAddress(olds["privateAddress"] ?? olds["peerAddress"] ?? olds["host"]);
}

/**
 * The primary address of a possibly dual-stack value, normalised so that a different spelling does not replace the
 * node.
 */
function firstAddress(given: unknown): unknown {
    return typeof given === "string" ? normalAddress(given.replace(/,.*/, "")) : given;
}

function kubeletRoot({ kubeletRootDir, dataDir }: Bag): unknown {
    return kubeletRootDir ?? `${textOf(dataDir)}/kubelet`;
}

/**
 * Whether the replacement has the old node's host, address or name, in which case the old node must be deleted first.
 */
function collidesWithOldNode(olds: Bag, news: Bag): boolean {
    const [host, privateAddress] = [firstAddress(news["host"]), firstAddress(news["privateAddress"])];
    return (
        [firstAddress(olds["host"]), addressOf(olds)].some(
            (address) => isSetAndEqual(address, host) || isSetAndEqual(address, privateAddress),
        ) || isSetAndEqual(olds["nodeName"], news["nodeName"])
    );
}

function isSetAndEqual(before: unknown, after: unknown): boolean {
    return after !== undefined && before === after;
}

/** Reasons to update even if no input has changed: recorded drift, or a status other than `ready`. */
function reasonsInState({ status, state, drift }: Bag): string[] {
    if (Array.isArray(drift) && drift.length > 0) {
        const isRebuild = typeof state === "string" && state.startsWith("rebuild: ");
        return [`${isRebuild ? "rebuild: " : ""}${drift.map(String).join("; ")}`];
    }
    return status === "ready" ? [] : [`its status is ${typeof status === "string" ? status : "not known"}`];
}

/** Lists the names of the changed inputs. Never includes their values, because some are secrets. */
function describeChanges(properties: readonly string[], { before, news }: Comparison): string {
    const unknown = properties.filter((property) => news[property] === UNKNOWN);
    const changed = properties
        .filter((property) => news[property] !== UNKNOWN)
        .flatMap((property) => pathsBetween(property, before[property], news[property]));
    return [
        ...(changed.length > 0 ? [`${shortList(changed, NAMES_SHOWN)} changed`] : []),
        ...(unknown.length > 0 ? [`${shortList(unknown, NAMES_SHOWN)} not known yet`] : []),
    ].join("; ");
}

/** The paths of the changed fields, such as `drain.timeout`, or the property itself if it is not an object. */
function pathsBetween(property: string, before: unknown, after: unknown): string[] {
    if (!isBag(before) || !isBag(after)) return [property];
    const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
    return names.filter((name) => !isDeepStrictEqual(before[name], after[name])).map((name) => `${property}.${name}`);
}

function logOf(bag: Bag): Log {
    return isBag(bag) ? rowLog(diagnosticRowOf(bag), "info") : silentLog;
}
