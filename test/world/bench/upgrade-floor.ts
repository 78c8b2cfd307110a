/**
 * Computes the floor of an upgrade: the time that k0s and the pods need, and that no tool can save if it upgrades one
 * node after another. The only sources are the hosts' journals and the API servers' watch events. The upgrading tool's
 * copies, checks, backups and polling delays therefore never count towards the floor.
 */
import assert from "node:assert/strict";
import { previousBundlePath } from "../../../provider/model/machine/image-bundles";
import { PROBE_POD_NAME } from "../../../provider/model/checks/system-pods";
import { markdownTable } from "./figures";
import type { HostRecording, UpgradeRecording, WatchedObject, WatchEvent } from "./upgrade-recording";

/** All values are in seconds. */
export interface UpgradeFloor {
    /** `imageImport` plus the times of all nodes. Time that belongs to several nodes or columns counts once. */
    readonly total: number;
    /** The slowest host's import of a new image bundle. All hosts can import at the same time. */
    readonly imageImport: number;
    readonly nodes: readonly NodeFloor[];
}

interface NodeFloor {
    readonly name: string;
    /** The time during which an evicted pod was terminating, or its replacement was not yet Ready. 0 without a drain. */
    readonly drain: number;
    /** The time that k0s took to stop, and to start until it served its status and its kubelet renewed the Lease. */
    readonly restart: number;
    /** The time after that start during which the restart left the Node or one of its pods not Ready. */
    readonly recovery: number;
}

/** Milliseconds since 1970. */
type Interval = readonly [start: number, end: number];

/** The watch events of one object, oldest first. */
type ObjectHistory = readonly [WatchEvent, ...WatchEvent[]];

/** A kubelet posts its first statuses within one Lease interval. A later loss of readiness has another cause. */
const FIRST_STATUS_MS = 10_000;
/** A running k0s starts an import this long after its image directory last changed. */
const IMPORT_DELAY_SECONDS = 10;
const EVICTION_REASONS = ["EvictionByEvictionAPI", "DeletionByTaintManager"];

export function upgradeFloor({ hosts, events }: UpgradeRecording): UpgradeFloor {
    const histories = groupByObject(events);
    const evictions = evictionIntervals(histories);
    const nodes = hosts.map((host) => {
        const { stoppingAt, runningAt, intervals: restart } = findRestart(host, events);
        const ownHistories = histories.filter((history) => belongsToNode(history, host.name));
        const drain = ownHistories.flatMap((history) => evictions.get(history) ?? []);
        // A loss of readiness counts if the restart caused it, and only from the end of the restart.
        const recovery = ownHistories
            .flatMap(notReadyIntervals)
            .filter(([from, to]) => from >= stoppingAt && from <= runningAt + FIRST_STATUS_MS && to > runningAt)
            .map(([from, to]): Interval => [Math.max(from, runningAt), to]);
        return { name: host.name, drain, restart, recovery };
    });
    const intervals = nodes.flatMap(({ drain, restart, recovery }) => [...drain, ...restart, ...recovery]);
    const firstDisruption = Math.min(...intervals.map(([from]) => from));
    const imageImport = Math.max(...hosts.map((host) => importSeconds(host, firstDisruption)));
    return {
        total: imageImport + coveredSeconds(intervals),
        imageImport,
        nodes: nodes.map(({ name, drain, restart, recovery }) => ({
            name,
            drain: coveredSeconds(drain),
            restart: coveredSeconds(restart),
            recovery: coveredSeconds(recovery),
        })),
    };
}

/** Counts the pods that a drain has evicted, or that Kubernetes has deleted because their Node was down or tainted. */
export function countEvictions({ events }: UpgradeRecording): number {
    return new Set(events.filter(({ object }) => isEvicted(object)).map(({ object }) => object.metadata.uid)).size;
}

export function floorTable({ total, imageImport, nodes }: UpgradeFloor): string {
    const columns = ["drain", "restart", "recovery"] as const;
    const rows = nodes.map((node) => [node.name, ...columns.map((column) => node[column].toFixed(1))]);
    const summary = `Floor: ${total.toFixed(1)} s, including ${imageImport.toFixed(1)} s for the image import`;
    return `${summary}\n${markdownTable(["node", ...columns], rows)}`;
}

/**
 * Returns when the restart began and ended, and the intervals in between that k0s needed. The intervals leave out the
 * pause between the stop and the start, and the import of a bundle that is kept for a rollback.
 */
function findRestart(host: HostRecording, events: readonly WatchEvent[]) {
    const timeOf = (text: string): number =>
        timeOfLine(host.journal, text) ?? assert.fail(`${host.name}'s journal lacks ${text}`);
    const stoppingAt = timeOf("systemd[1]: Stopping k0s");
    const startedAt = timeOf("systemd[1]: Started k0s");
    const renewedAt = events
        .filter(({ object }) => object.kind === "Lease" && object.metadata.name === host.name)
        .map(({ object }) => Date.parse(object.spec.renewTime ?? ""))
        .find((time) => time > startedAt);
    assert.ok(renewedAt !== undefined, `${host.name}'s kubelet did not renew its Lease after the restart`);
    const runningAt = Math.max(renewedAt, timeOf("Listening address /run/k0s/status.sock"));
    const intervals: Interval[] = [[stoppingAt, timeOf("systemd[1]: Stopped k0s")]];
    let intervalStart = startedAt;
    for (const [from, to] of importIntervals(host, isRollbackBundle)) {
        if (from < startedAt || to > runningAt) continue;
        intervals.push([intervalStart, from]);
        intervalStart = to;
    }
    intervals.push([intervalStart, runningAt]);
    return { stoppingAt, runningAt, intervals };
}

/** Returns the time that k0s took to notice and import new bundles before `until`. Later imports are part of a restart. */
function importSeconds(host: HostRecording, until: number): number {
    const imports = importIntervals(host, (path) => !isRollbackBundle(path)).filter(([, to]) => to <= until);
    return imports.length === 0 ? 0 : IMPORT_DELAY_SECONDS + coveredSeconds(imports);
}

/** Returns the intervals in which k0s imported the selected image bundles. Each journal line starts with its time. */
function importIntervals({ journal }: HostRecording, isSelected: (path: string) => boolean): Interval[] {
    return [...journal.matchAll(/^(\S+) .*"Loading OCI bundle (\/[^"]+)"/gm)].flatMap((match) => {
        const [, startSeconds, path = ""] = match;
        const loadedAt = timeOfLine(journal.slice(match.index), `"OCI bundle ${path} loaded"`);
        return isSelected(path) ? between(Number(startSeconds) * 1000, loadedAt) : [];
    });
}

/** The provider keeps a replaced bundle for a rollback. k0s would not import that bundle otherwise, so it never counts. */
function isRollbackBundle(path: string): boolean {
    return path.endsWith(previousBundlePath(""));
}

/** Returns the time of the first line that contains `text`. */
function timeOfLine(journal: string, text: string): number | undefined {
    const line = journal.split("\n").find((candidate) => candidate.includes(text));
    return line === undefined ? undefined : Number.parseFloat(line) * 1000;
}

/**
 * Returns the intervals in which evicted pods terminated and their replacements started, for each evicted pod.
 * A replacement is the next pod that the same owner creates. Its start counts only from when it has a Node, because it
 * may have to wait for an uncordon.
 */
function evictionIntervals(histories: readonly ObjectHistory[]): Map<ObjectHistory, Interval[]> {
    const evictions = histories.flatMap((pod) => {
        const evictedAt = firstTime(pod, ({ object }) => isEvicted(object));
        return evictedAt === undefined ? [] : [{ pod, evictedAt }];
    });
    const candidates = new Set(histories.filter((history) => ownerOf(history) !== undefined));
    const intervals = new Map<ObjectHistory, Interval[]>();
    for (const { pod, evictedAt } of evictions.sort((a, b) => a.evictedAt - b.evictedAt)) {
        const replacement = [...candidates].find(
            (candidate) => candidate[0].time >= evictedAt && candidate !== pod && ownerOf(candidate) === ownerOf(pod),
        );
        if (replacement !== undefined) candidates.delete(replacement);
        const deletedAt = firstTime(pod, ({ type }) => type === "DELETED");
        const scheduledAt = firstTime(replacement, ({ object }) => object.spec.nodeName !== undefined);
        const readyAt = firstTime(replacement, ({ object }) => isReady(object));
        intervals.set(pod, [...between(evictedAt, deletedAt), ...between(scheduledAt, readyAt)]);
    }
    return intervals;
}

/** Returns the intervals in which a Node or a pod was not Ready, if it then became Ready or was deleted. */
function notReadyIntervals(history: ObjectHistory): Interval[] {
    const isDown = ({ type, object }: WatchEvent): boolean => type !== "DELETED" && !isReady(object);
    return history.flatMap((event, index) => {
        const previous = history[index - 1];
        if (!isDown(event) || (previous !== undefined && isDown(previous))) return [];
        return between(event.time, history.slice(index).find((later) => !isDown(later))?.time);
    });
}

/** True for the Node itself and for its pods, except the probe pod that the provider starts to check pod networking. */
function belongsToNode(history: ObjectHistory, nodeName: string): boolean {
    const { kind, metadata } = history[0].object;
    if (kind === "Node") return metadata.name === nodeName;
    return !metadata.name.startsWith(PROBE_POD_NAME) && history.some(({ object }) => object.spec.nodeName === nodeName);
}

function groupByObject(events: readonly WatchEvent[]): ObjectHistory[] {
    const histories = new Map<string, ObjectHistory>();
    for (const event of events) {
        const earlier = histories.get(event.object.metadata.uid);
        histories.set(event.object.metadata.uid, earlier === undefined ? [event] : [...earlier, event]);
    }
    return [...histories.values()];
}

function firstTime(history: ObjectHistory | undefined, matches: (event: WatchEvent) => boolean): number | undefined {
    return history?.find(matches)?.time;
}

/** Returns one interval, or none if the recording lacks its start or its end. */
function between(from: number | undefined, to: number | undefined): Interval[] {
    return from === undefined || to === undefined ? [] : [[from, to]];
}

function ownerOf([{ object }]: ObjectHistory): string | undefined {
    return object.metadata.ownerReferences?.[0]?.uid;
}

function isReady({ status }: WatchedObject): boolean {
    return status?.conditions?.some((condition) => condition.type === "Ready" && condition.status === "True") === true;
}

function isEvicted({ status }: WatchedObject): boolean {
    return status?.conditions?.some(({ reason = "" }) => EVICTION_REASONS.includes(reason)) === true;
}

/** Returns the length of the union of the intervals. */
function coveredSeconds(intervals: readonly Interval[]): number {
    let [covered, coveredUntil] = [0, -Infinity];
    for (const [from, to] of intervals.toSorted(([a], [b]) => a - b)) {
        covered += Math.max(0, to - Math.max(from, coveredUntil));
        coveredUntil = Math.max(coveredUntil, to);
    }
    return covered / 1000;
}
