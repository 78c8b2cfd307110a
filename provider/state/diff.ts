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
import { withTodaysDefaults, withTodaysOwner } from "./earlier-defaults";
import { isLater, migrated, migratedOutputs, schemaVersionOf } from "./migrations";
import { type Bag, bagOf, holdsUnknown, isBag, textOf, UNKNOWN } from "../model/bag";
import { inputsOf, rowOf } from "./outputs";

export interface DiffResult {
    readonly changes: boolean;
    readonly replaces: string[];
    readonly deleteBeforeReplace: boolean;
}

export interface Difference extends DiffResult {
    /** In one line, without values of inputs; undefined where nothing changes. */
    readonly reason: string | undefined;
}

/** Completes the line that announces a change; undefined suppresses it. */
export type Explain = (line: string, result: DiffResult, reason: string) => string | undefined;

const NOTHING: DiffResult = { changes: false, replaces: [], deleteBeforeReplace: false };
const UPDATE: DiffResult = { changes: true, replaces: [], deleteBeforeReplace: false };

/** More names than these make a line too long to read. */
const NAMES_SHOWN = 8;

/** Compares outputs in state with checked inputs; contacts nothing and never throws (a refresh would fail with it). */
export function diff(olds: Bag, news: Bag, log?: Log, explain: Explain = (line) => line): DiffResult {
    try {
        const { reason, ...result } = difference(olds, news);
        const what = result.replaces.length > 0 ? "replaced" : "updated";
        const line = reason === undefined ? undefined : explain(`will be ${what}: ${reason}`, result, reason);
        if (line !== undefined) (log ?? logOf(news)).line(line);
        return result;
    } catch {
        // The update looks at everything again, and can say what is wrong with the state.
        return UPDATE;
    }
}

/** The decision behind `diff`. */
export function difference(olds: Bag, news: Bag): Difference {
    if (isLater(olds)) return { ...UPDATE, reason: "its state was written by a later version of pulumi-mke" };
    const bags = bagsOf(olds, news);
    const changed = changesBetween(bags);
    const replaces = changed.filter((property) => replacesNode(property, bags));
    if (replaces.length > 0) {
        const deleteBeforeReplace = meetsItself(bags.olds, bags.news);
        return { changes: true, replaces, deleteBeforeReplace, reason: inWords(replaces, bags) };
    }
    const reasons = [...reasonsInState(bags.olds), ...(changed.length > 0 ? [inWords(changed, bags)] : [])];
    return reasons.length > 0 ? { ...UPDATE, reason: reasons.join("; ") } : { ...NOTHING, reason: undefined };
}

/** Inputs that differ; what is not known yet differs from everything. `olds`: outputs in state; `news`: checked inputs. */
export function changedInputs(olds: Bag, news: Bag): string[] {
    return changesBetween(bagsOf(olds, news));
}

/** True where a change of these inputs needs no look at any host: `update` only stores them. */
export function isStoredOnly(changed: readonly string[]): boolean {
    return changed.every((property) => effectOf(property) === "store");
}

/** Removing `restartTriggers`, or emptying it, restarts nothing. */
export function requestsRestart(before: Restartable, { restartTriggers = [] }: Restartable): boolean {
    return ![[], before.restartTriggers].some((same) => isDeepStrictEqual(restartTriggers, same));
}

interface Restartable {
    readonly restartTriggers?: unknown;
}

/** Of both kinds of node; a property that is no input never replaces. */
function effectOf(property: string): Effect | undefined {
    return (NODE_FIELDS.controller[property] ?? NODE_FIELDS.worker[property])?.effect;
}

/** Both in today's shape and completed: at the end of a refresh `news` are the inputs in state, as an older version checked them. */
function bagsOf(stored: Bag, given: Bag): Bags {
    const olds = migratedOutputs(stored);
    const inputs = migrated(given, schemaVersionOf(stored));
    const news: Bag = { ...inputs, ...completeInputs(kindOf(inputs["role"]), inputs) };
    const before = { ...inputsOf(olds), owner: withTodaysOwner(olds, news) };
    return { olds, before: withTodaysDefaults(before, news), news };
}

function changesBetween({ olds, before, news }: Bags): string[] {
    const names = new Set([...Object.keys(before), ...Object.keys(news)]);
    for (const internal of ["__provider", "intent", "lifecycle", STORED_MANIFEST, STORED_LIMIT]) names.delete(internal);
    const changed = [...names].filter((name) => !isSame(name, before[name], news[name]));
    return hasStaleRecord(olds, news) ? [...changed, "lifecycle"] : changed;
}

/** A controller's record in the cluster must follow its resource options (safety.md 25). State without a record needs no update. */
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

/** What is in a file counts, and not where the machine that runs Pulumi has it. */
function withoutSources(files: unknown): unknown {
    if (!isBag(files)) return files;
    const named = Object.entries(files).map(([path, file]) => {
        if (!isBag(file) || file["sha256"] === undefined) return [path, file];
        const { source: _, ...rest } = file;
        return [path, rest];
    });
    return Object.fromEntries(named) as Bag;
}

/** Not while one of them is not known yet. */
function isFlags(value: unknown): value is readonly string[] {
    return Array.isArray(value) && value.every((flag) => typeof flag === "string") && !holdsUnknown(value);
}

interface Bags {
    readonly olds: Bag;
    readonly before: Bag;
    readonly news: Bag;
}

function replacesNode(property: string, bags: Bags): boolean {
    if (effectOf(property) !== "replace" || isWhatRuns(property, bags)) return false;
    if (property === "privateAddress" && !isPlaceKnown(bags)) return false;
    return !isDeepStrictEqual(...actual(property, bags));
}

/** A worker's address only helps to recognise its machine, and where etcd has a controller is not known without its member. */
function isPlaceKnown({ olds, news }: Bags): boolean {
    return news["role"] !== "worker" && (olds["memberId"] !== undefined || olds["status"] === "joining");
}

/** What k0s was seen to run with: the input was wrong, and the node stays where it is (safety.md 15). */
function isWhatRuns(property: string, { olds, news }: Bags): boolean {
    if (property === "privateAddress") return stays(firstAddress(olds["peerAddress"]), firstAddress(news[property]));
    const { dataDir, kubeletRootDir } = bagOf(olds["directories"]);
    if (property === "dataDir") return dataDir !== undefined && news["dataDir"] === dataDir;
    return property === "kubeletRootDir" && kubeletRootDir !== undefined && kubeletRoot(news) === kubeletRootDir;
}

/** Both sides as the node has or would have them: to name explicitly what is so already changes no node. */
function actual(property: string, { olds, before, news }: Bags): [before: unknown, after: unknown] {
    switch (property) {
        // Without the input the node keeps what it has: its default is a matter of the machine.
        case "nodeName":
            return [olds["nodeName"], news["nodeName"] ?? olds["nodeName"]];
        case "host":
            return [firstAddress(before["host"]), firstAddress(news["host"])];
        case "privateAddress":
            return [addressOf(olds), firstAddress(news["privateAddress"]) ?? addressOf(olds)];
        // A move of the data directory is reported under its own name.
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

/** Of two addresses, one of each family, the first; in one spelling, as another one makes no other node. */
function firstAddress(given: unknown): unknown {
    return typeof given === "string" ? normalAddress(given.replace(/,.*/, "")) : given;
}

function kubeletRoot({ kubeletRootDir, dataDir }: Bag): unknown {
    return kubeletRootDir ?? `${textOf(dataDir)}/kubelet`;
}

/** The new node would be the same machine, or take the same address or name: the old one has to go first. */
function meetsItself(olds: Bag, news: Bag): boolean {
    const [host, privateAddress] = [firstAddress(news["host"]), firstAddress(news["privateAddress"])];
    return (
        [firstAddress(olds["host"]), addressOf(olds)].some(
            (address) => stays(address, host) || stays(address, privateAddress),
        ) || stays(olds["nodeName"], news["nodeName"])
    );
}

function stays(before: unknown, after: unknown): boolean {
    return after !== undefined && before === after;
}

/** What calls for an update whatever the inputs say. */
function reasonsInState({ status, state, drift }: Bag): string[] {
    if (Array.isArray(drift) && drift.length > 0) {
        const isRebuild = typeof state === "string" && state.startsWith("rebuild: ");
        return [`${isRebuild ? "rebuild: " : ""}${drift.map(String).join("; ")}`];
    }
    return status === "ready" ? [] : [`its status is ${typeof status === "string" ? status : "not known"}`];
}

/** Names of inputs that differ, never their values: some are secrets. */
function inWords(properties: readonly string[], { before, news }: Bags): string {
    const unknown = properties.filter((property) => news[property] === UNKNOWN);
    const changed = properties
        .filter((property) => news[property] !== UNKNOWN)
        .flatMap((property) => pathsBetween(property, before[property], news[property]));
    return [
        ...(changed.length > 0 ? [`${shortList(changed, NAMES_SHOWN)} changed`] : []),
        ...(unknown.length > 0 ? [`${shortList(unknown, NAMES_SHOWN)} not known yet`] : []),
    ].join("; ");
}

/** The fields of an object that differ, or the whole. */
function pathsBetween(property: string, before: unknown, after: unknown): string[] {
    if (!isBag(before) || !isBag(after)) return [property];
    const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
    return names.filter((name) => !isDeepStrictEqual(before[name], after[name])).map((name) => `${property}.${name}`);
}

function logOf(bag: Bag): Log {
    return isBag(bag) ? rowLog(rowOf(bag), "info") : silentLog;
}
