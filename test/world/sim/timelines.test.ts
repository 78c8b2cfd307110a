/** Checks that the simulation reproduces the state changes and timing recorded on real k0s clusters. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type Simulation, startSimulation } from ".";
import { type RecordedSample, readRecording, record, type Transition, transitions } from "./timelines";

/** The default tolerance. The recordings were sampled every 0.6–3 s, and real runs vary. */
const TOLERANCE_SECONDS = 1.6;
/** A recording may have missed a state that lasted less than this. */
const SAMPLING_GAP_SECONDS = 2;
/** The controller that k0s has elected as its leader reconciles members every 10 s, at an arbitrary phase. */
const RESYNC_SECONDS = 10;
/** A Node becomes NotReady 40–50 s after its kubelet exits. */
const NOT_READY_TOLERANCE = 10;

interface Expectation {
    /** The allowed timing difference in seconds, keyed by a substring of the new state. */
    readonly tolerance?: Readonly<Record<string, number>>;
    /** Recorded transitions after this many seconds are ignored, because they belong to another experiment. */
    readonly until?: number;
}

describe("the simulation matches the recorded timeline of k0s 1.36.3 when", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startSimulation({ speed: 0 });
        for (const index of [1, 2, 3, 4, 5]) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
        sim.bootstrapController("c1");
    });

    afterEach(() => sim.close());

    function addControllers(...names: readonly string[]): void {
        for (const name of names) sim.addJoinedNode(name, "controller+worker");
        sim.advance(25);
    }

    // A learner is promoted at the leader's next reconciliation. #1 and #2 stand for the host's member IDs.
    const promotion = { "#1, started": RESYNC_SECONDS, "#2, started": RESYNC_SECONDS };

    it("a second controller joins", () => {
        addControllers();
        sim.startJoin("c2", "controller+worker", "c1");
        compare("join-c2", record(sim, 40), "c2", { tolerance: promotion });
    });

    it("a third controller joins", () => {
        addControllers("c2");
        sim.startJoin("c3", "controller+worker", "c1");
        compare("join-c3", record(sim, 40), "c3", { tolerance: promotion });
    });

    it("two controllers join at the same time", () => {
        addControllers("c2");
        sim.startJoin("c5", "controller+worker", "c1");
        sim.advance(0.2);
        sim.startJoin("c4", "controller+worker", "c1");
        const samples = record(sim, 110);
        const flapping = { NotReady: 5, Ready: 3 };
        compare("join-two-at-once", samples, "c5", { tolerance: { ...promotion, ...flapping } });
        // The recorded machine was busy, and needed 10 s from its promotion to its EtcdMember.
        compare("join-two-at-once", samples, "c4", { tolerance: { ...promotion, ...flapping, "Joined=True": 6 } });
    });

    it("one of three controllers leaves", () => {
        addControllers("c2", "c3");
        const samples = recordAction(() => sim.requestLeave("c3"), 70);
        compare("leave-c3", samples, "c3", { tolerance: { NotReady: NOT_READY_TOLERANCE } });
    });

    it("one of two controllers leaves", () => {
        addControllers("c2");
        const samples = recordAction(() => sim.requestLeave("c2"), 20);
        compare("leave-2to1", samples, "c2", {});
    });

    it("a dead controller is asked to leave, and the leader removes it five minutes later", () => {
        addControllers("c2", "c3");
        const samples = recordAction(() => {
            sim.getHost("c3").powerOff();
            sim.requestLeave("c3");
        }, 330);
        compare("leave-dead-host", samples, "c3", {
            tolerance: { NotReady: NOT_READY_TOLERANCE, absent: RESYNC_SECONDS, "Member removed": RESYNC_SECONDS },
            until: 310,
        });
    });

    it("a leave is revoked by a restart", () => {
        addControllers("c2", "c3");
        sim.interruptNextLeave("c3");
        const samples = recordAction(() => sim.requestLeave("c3"), 40);
        compare("leave-revoked", samples, "c3", {});
        assert.equal(sim.members().length, 3);
    });

    it("another client removes an etcd member", () => {
        addControllers("c2", "c3");
        const id = sim.members().find(({ name }) => name === "c3")?.id ?? 0n;
        const samples = recordAction(() => sim.removeEtcdMember(id), 40);
        compare("oob-leave", samples, "c3", { tolerance: { "No such member ID": RESYNC_SECONDS } });
    });

    it("a controller rejoins while its old EtcdMember still exists", () => {
        addControllers("c2", "c3");
        sim.requestLeave("c3");
        sim.advance(70);
        reset("c3");
        sim.startJoin("c3", "controller+worker", "c1");
        compare("rejoin-c3-stale-cr", record(sim, 40), "c3", { tolerance: promotion });
    });

    it("a wiped controller fails to rejoin", () => {
        addControllers("c2", "c3");
        const samples = recordAction(() => {
            sim.getHost("c3").replaceWithBlankMachine();
            sim.startJoin("c3", "controller+worker", "c1");
        }, 60);
        compare("rejoin-wiped", samples, "c3", { tolerance: { NotReady: NOT_READY_TOLERANCE } });
        const { installed } = sim.getHost("c3").units;
        assert.deepEqual([installed?.active, installed?.restarts], ["active", 0]);
        assert.match(installed?.journal.at(-1) ?? "", /^Joining existing cluster via/);
        assert.ok(sim.getHost("c3").files.isFile("/var/lib/k0s/pki/ca.crt"));
        assert.deepEqual(sim.getHost("c3").files.list("/var/lib/k0s/etcd"), []);
    });

    function recordAction(action: () => void, seconds: number): RecordedSample[] {
        const [before] = record(sim, 0);
        action();
        return [...(before === undefined ? [] : [before]), ...record(sim, seconds)];
    }

    function reset(name: string): void {
        const host = sim.getHost(name);
        host.stopService();
        sim.world.runAtomically(() => {
            host.units.remove("k0scontroller");
            host.files.removeTree("/var/lib/k0s");
            host.files.removeTree("/run/k0s");
        });
    }

    function compare(recording: string, samples: readonly RecordedSample[], name: string, expected: Expectation): void {
        const recorded = readRecording(recording);
        const start = recorded[0]?.at ?? 0;
        const { address } = sim.getHost(name);
        const recordedChanges = transitions(recorded, name, address).filter(
            ({ at }) => at - start < (expected.until ?? Infinity),
        );
        const simulatedChanges = transitions(samples, name, address);
        assert.ok(recordedChanges.length > 0, "the recording is empty");
        assert.deepEqual(
            withoutTransientStates(simulatedChanges, recordedChanges)
                .map(({ subject, state }) => `${subject}: ${state}`)
                .sort(),
            recordedChanges.map(({ subject, state }) => `${subject}: ${state}`).sort(),
        );
        compareIntervals(
            recordedChanges,
            withoutTransientStates(simulatedChanges, recordedChanges),
            expected.tolerance ?? {},
        );
    }
});

/** Drops the short-lived simulated states that the recording has missed. */
function withoutTransientStates(
    simulatedChanges: readonly Transition[],
    recordedChanges: readonly Transition[],
): Transition[] {
    const found = new Map<string, number>();
    return simulatedChanges.filter(({ subject, state, at }, index) => {
        const expected = recordedChanges.filter((change) => change.subject === subject);
        const position = found.get(subject) ?? 0;
        const next = simulatedChanges.slice(index + 1).find((change) => change.subject === subject);
        if (expected[position]?.state === state) found.set(subject, position + 1);
        else if (next !== undefined && next.at - at <= SAMPLING_GAP_SECONDS) return false;
        return true;
    });
}

/** Asserts that each interval between recorded transitions matches the simulated interval within the tolerance. */
function compareIntervals(
    recordedChanges: readonly Transition[],
    simulatedChanges: readonly Transition[],
    tolerances: Readonly<Record<string, number>>,
): void {
    const used = new Set<Transition>();
    const pairs = recordedChanges.map((change) => {
        const match = simulatedChanges.find(
            (other) => !used.has(other) && other.subject === change.subject && other.state === change.state,
        );
        assert.ok(match !== undefined, `${change.subject}: ${change.state}`);
        used.add(match);
        return { change, match };
    });
    for (const [index, { change, match }] of pairs.entries()) {
        const before = pairs.slice(0, index).findLast((other) => other.change.at < change.at);
        if (before === undefined) continue;
        const recorded = change.at - before.change.at;
        const simulated = match.at - before.match.at;
        const allowed =
            Object.entries(tolerances).find(([substring]) => change.state.includes(substring))?.[1] ??
            TOLERANCE_SECONDS;
        const message = `${change.subject}: ${change.state} after ${simulated.toFixed(1)} s, recorded were ${recorded.toFixed(1)} s`;
        assert.ok(Math.abs(recorded - simulated) <= allowed, message);
    }
}
