import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { listLoggedExits } from "../../../provider/decide/host/processes";
import { authorOf, listUnaffectedPeers } from "../../../provider/decide/settings/write-outage";
import { advance, expire, newWatch } from "../../../provider/decide/settings/write-watch";
import type { FinishedChange, RestorePoint } from "../../../provider/model/settings/restore-point";
import type { FailedWrite, Finding, NotStarted, WriteWatch } from "../../../provider/model/settings/write-watch";

const ONE: RestorePoint = {
    host: "c1",
    changes: [],
    inputsHash: "",
    settings: [],
    files: [],
    marker: {},
    peers: [],
    hadSpaceAlarm: false,
    databaseBytes: 0,
};
const THREE = { peers: ["c2", "c3"] };

const ACCEPTED: Finding = { type: "accepted" };
const UNREACHABLE: Finding = { type: "unreachable", reason: "no route" };
const DENIED: FailedWrite = { type: "failed", kind: "api-rejects", reason: "403", mayBeOverload: false };
const FULL: FailedWrite = { ...DENIED, kind: "etcd-rejects" };
const ERROR_500: FailedWrite = { ...DENIED, mayBeOverload: true };
const HANGS: FailedWrite = { ...ERROR_500, kind: "api-down" };
const ETCD_HANGS: FailedWrite = { ...ERROR_500, kind: "etcd-down" };
const API_STARTS: NotStarted = {
    type: "starting",
    kind: "api-down",
    reason: "refused",
    hasK0sExited: false,
    exits: [],
    errors: [],
};
const ETCD_STARTS: NotStarted = { ...API_STARTS, kind: "etcd-down" };
const K0S_EXITED: NotStarted = { ...ETCD_STARTS, hasK0sExited: true };

function withExits(start: NotStarted, process: string, ...ids: string[]): NotStarted {
    return { ...start, exits: ids.map((id) => ({ process, id })) };
}

/** A finding, and for how many seconds it is repeated, with one test a second. "gap" is a time without tests. */
type Period = readonly [Finding | "gap", number];

interface Case {
    readonly title: string;
    readonly point?: Partial<RestorePoint>;
    readonly isRestored?: boolean;
    readonly periods: readonly Period[];
    /** The first outage, or else the last verdict. */
    readonly expected: string;
}

function play({ point, isRestored = false, periods }: Omit<Case, "title" | "expected">): WriteWatch {
    let watch = newWatch({ ...ONE, ...point }, { isRestored });
    let now = 0;
    for (const [finding, seconds] of periods)
        for (let second = 0; second < seconds && watch.verdict.result !== "outage"; second += 1) {
            if (finding !== "gap") watch = advance(watch, { ...finding, startedAt: now, endedAt: now + 1000 });
            now += 1000;
        }
    return watch;
}

function summarize({ verdict, last }: WriteWatch): string {
    if (verdict.result === "outage") return `outage at ${(last?.endedAt ?? 0) / 1000} s`;
    return verdict.result === "works" ? "works" : `unknown, ${verdict.cause}`;
}

// prettier-ignore
const CASES: readonly Case[] = [
    { title: "knows nothing before a test", periods: [], expected: "unknown, pending" },
    { title: "waits for a slow etcd and a slow API server", periods: [[ETCD_STARTS, 110], [API_STARTS, 110], [ACCEPTED, 1]], expected: "works" },
    { title: "waits while the API server denies writes because it is loading its roles", periods: [[{ ...API_STARTS, kind: "api-rejects" }, 90]], expected: "unknown, pending" },
    { title: "tolerates brief failures after a slow start", periods: [[API_STARTS, 100], [HANGS, 10], [DENIED, 5], [ACCEPTED, 1]], expected: "works" },
    { title: "acts at once if etcd rejects a write", periods: [[FULL, 9]], expected: "outage at 1 s" },
    { title: "acts on 20 s of denials", periods: [[API_STARTS, 5], [DENIED, 99]], expected: "outage at 25 s" },
    { title: "acts on a server that is up and hangs", periods: [[API_STARTS, 10], [HANGS, 99]], expected: "outage at 45 s" },
    { title: "adds up the hangs of a server that restarts in between", periods: [[HANGS, 15], [API_STARTS, 30], [HANGS, 99]], expected: "outage at 50 s" },
    { title: "gives a large database more time to warm up", point: { databaseBytes: 2 ** 31 }, periods: [[HANGS, 200]], expected: "outage at 105 s" },
    { title: "acts if the only etcd member hangs", periods: [[ETCD_HANGS, 99]], expected: "outage at 45 s" },
    { title: "counts again after a success", periods: [[DENIED, 19], [ACCEPTED, 1], [DENIED, 19]], expected: "unknown, pending" },
    { title: "counts again after a long pause", periods: [[DENIED, 19], ["gap", 60], [DENIED, 19]], expected: "unknown, pending" },
    { title: "acts on an exit of k0s", periods: [[ETCD_STARTS, 3], [K0S_EXITED, 9]], expected: "outage at 4 s" },
    { title: "does not blame the change if k0s exits for lack of the other etcd member", point: { peers: ["c2"] }, periods: [[ETCD_STARTS, 3], [{ ...withExits(K0S_EXITED, "k0s", "a"), mayLackQuorum: true }, 99]], expected: "unknown, pending" },
    { title: "acts on an exit of k0s that only its log shows", periods: [[ETCD_STARTS, 3], [withExits(ETCD_STARTS, "k0s", "a"), 9]], expected: "outage at 4 s" },
    { title: "acts when k0s gives up on the API server of one of three", point: THREE, periods: [[API_STARTS, 120], [K0S_EXITED, 9]], expected: "outage at 121 s" },
    { title: "acts on a component's second exit", periods: [[ETCD_STARTS, 1], [withExits(ETCD_STARTS, "etcd", "a"), 5], [withExits(ETCD_STARTS, "etcd", "b"), 9]], expected: "outage at 7 s" },
    { title: "ignores exits that the log already had", periods: [[withExits(API_STARTS, "kube-apiserver", "a", "b"), 60]], expected: "unknown, pending" },
    { title: "leaves a stopped etcd to the other checks if it is one of three", point: THREE, periods: [[K0S_EXITED, 20]], expected: "unknown, undecidable" },
    { title: "leaves an etcd that stops after a success to the other checks", periods: [[ACCEPTED, 1], [K0S_EXITED, 60]], expected: "unknown, undecidable" },
    { title: "concludes nothing from an unreachable host", periods: [[UNREACHABLE, 99]], expected: "unknown, undecidable" },
    { title: "waits while an unchanged controller fails too", point: THREE, periods: [[{ ...ERROR_500, alsoFailsOn: "c2" }, 300]], expected: "unknown, pending" },
    { title: "acts once only the changed controller fails", point: THREE, periods: [[{ ...ERROR_500, alsoFailsOn: "c2" }, 30], [ERROR_500, 99]], expected: "outage at 50 s" },
    { title: "acts on a full database although every controller fails", point: THREE, periods: [[{ ...FULL, alsoFailsOn: "c2" }, 9]], expected: "outage at 1 s" },
    { title: "concludes nothing from a denial that preceded the change", point: { tolerated: "api-rejects" }, periods: [[DENIED, 99]], expected: "unknown, as-before" },
    { title: "concludes nothing from timeouts if writes were slow before", point: { tolerated: "api-down" }, periods: [[ETCD_HANGS, 99], [ERROR_500, 99]], expected: "unknown, as-before" },
    { title: "acts on denials although writes were slow before", point: { tolerated: "api-down" }, periods: [[DENIED, 99]], expected: "outage at 20 s" },
    { title: "waits for the old settings whatever their start does", isRestored: true, periods: [[K0S_EXITED, 99], [HANGS, 99], [UNREACHABLE, 99]], expected: "unknown, pending" },
    { title: "reports an etcd that stays full after the rollback", isRestored: true, periods: [[FULL, 99]], expected: "outage at 20 s" },
    { title: "reports denials that outlast the rollback", isRestored: true, periods: [[DENIED, 99]], expected: "outage at 45 s" },
];

describe("the watch on writes", () => {
    for (const { title, expected, ...input } of CASES) it(title, () => assert.equal(summarize(play(input)), expected));

    it("turns only an unfinished start with the new settings into an outage when the time is up", () => {
        const watches = [
            play({ periods: [[API_STARTS, 5]] }),
            play({ periods: [[API_STARTS, 5]], isRestored: true }),
            play({ periods: [[{ ...ERROR_500, alsoFailsOn: "c2" }, 5]] }),
        ];
        assert.deepEqual(
            watches.map((watch) => expire(watch).verdict.result),
            ["outage", "unknown", "unknown"],
        );
    });
});

describe("listLoggedExits", () => {
    it("finds the exits of etcd, the API server and k0s, and tells equal lines apart", () => {
        const respawn = (name: string): string =>
            `time="2027-01-01 10:00:00" level=info msg="respawning in 5s" component=${name}`;
        const quoted = 'level=info msg="Error: unknown flag" component=kube-apiserver stream=stderr';
        const log = [...["etcd", "kubelet", "kube-apiserver"].map(respawn), quoted, "Error: failed", "Error: failed"];
        const exits = listLoggedExits(log.join("\n"));
        assert.deepEqual(
            exits.map(({ process }) => process),
            ["etcd", "kube-apiserver", "k0s", "k0s"],
        );
        assert.equal(new Set(exits.map(({ id }) => id)).size, exits.length);
    });
});

describe("a restore point", () => {
    const written = [{ path: "/a", sha256: "first" }, { path: "/a", sha256: "second" }, { path: "/deleted" }];
    for (const [path, sha256, expected] of [
        ["/a", "first", "pulumi-mke"],
        ["/a", "old", "pulumi-mke"],
        ["/a", "edited", "other"],
        ["/a", undefined, "other"],
        ["/deleted", undefined, "pulumi-mke"],
        ["/unrecorded", "edited", "unknown"],
    ] as const)
        it(`attributes ${path} with the checksum ${String(sha256)} to "${expected}"`, () =>
            assert.equal(authorOf({ ...ONE, written }, { path, sha256 }, ["old"]), expected));

    it("compares with a controller that the run has changed, unless the change may concern etcd", () => {
        const onC2 = { point: { ...ONE, peers: ["c1", "c3"] } } as unknown as FinishedChange;
        const peersFor = (name: string) =>
            listUnaffectedPeers({ ...ONE, ...THREE, earlierChanges: [onC2], changes: [{ name, isRepair: false }] });
        assert.deepEqual(peersFor("spec.storage.etcd.extraArgs.heartbeat-interval"), ["c3"]);
        assert.deepEqual(peersFor("spec.api.extraArgs.event-ttl"), ["c2", "c3"]);
    });
});
