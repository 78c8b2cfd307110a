/** Checks that the simulation reproduces the state changes and timing recorded on real k0s clusters. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Simulation } from ".";
import { closeAll, memberId, startWithHosts } from "./test-setup";
import { type RecordedSample, readRecording, record, type Transition, transitions } from "./timelines";

/** The default tolerance. The recordings were sampled every 0.6–3 s, and real runs vary. */
const TOLERANCE_SECONDS = 1.6;
/** A recording may have missed a state that lasted less than this. */
const SAMPLING_GAP_SECONDS = 2;
/** The controller that k0s has elected as its leader reconciles members every 10 s, at an arbitrary phase. */
const RESYNC_SECONDS = 10;
/** A Node becomes NotReady 40–50 s after its kubelet exits. */
const NOT_READY_TOLERANCE = 10;

/** The allowed timing difference in seconds, keyed by a substring of the new state. */
type Tolerances = Readonly<Record<string, number>>;

describe("the simulation matches the recorded timeline of k0s 1.36.3 when", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startWithHosts(5, { speed: 0 });
    });
    afterEach(closeAll);

    /** Adds established controllers, and lets the cluster settle. */
    function addControllers(...names: readonly string[]): void {
        for (const name of names) sim.addJoinedNode(name, "controller+worker");
        sim.advance(25);
    }

    // A learner is promoted at the leader's next reconciliation. #1 and #2 stand for the host's member IDs.
    const promotionTolerances = { "#1, started": RESYNC_SECONDS, "#2, started": RESYNC_SECONDS };

    it("a second controller joins", () => {
        addControllers();
        sim.startJoin("c2", "controller+worker", "c1");
        compare("join-c2", record(sim, 40), "c2", promotionTolerances);
    });

    it("a third controller joins", () => {
        addControllers("c2");
        sim.startJoin("c3", "controller+worker", "c1");
        compare("join-c3", record(sim, 40), "c3", promotionTolerances);
    });

    it("two controllers join at the same time", () => {
        addControllers("c2");
        sim.startJoin("c5", "controller+worker", "c1");
        sim.advance(0.2);
        sim.startJoin("c4", "controller+worker", "c1");
        const samples = record(sim, 110);
        const flapTolerances = { NotReady: 5, Ready: 3 };
        compare("join-two-at-once", samples, "c5", { ...promotionTolerances, ...flapTolerances });
        // The recorded machine was busy, and needed 10 s from its promotion to its EtcdMember.
        compare("join-two-at-once", samples, "c4", { ...promotionTolerances, ...flapTolerances, "Joined=True": 6 });
    });

    it("one of three controllers leaves", () => {
        addControllers("c2", "c3");
        const samples = record(sim, 70, () => sim.requestLeave("c3"));
        compare("leave-c3", samples, "c3", { NotReady: NOT_READY_TOLERANCE });
    });

    it("one of two controllers leaves", () => {
        addControllers("c2");
        const samples = record(sim, 20, () => sim.requestLeave("c2"));
        compare("leave-2to1", samples, "c2");
    });

    it("a dead controller is asked to leave, and the leader removes it five minutes later", () => {
        addControllers("c2", "c3");
        const samples = record(sim, 330, () => {
            sim.getHost("c3").powerOff();
            sim.requestLeave("c3");
        });
        const tolerances = { NotReady: NOT_READY_TOLERANCE, absent: RESYNC_SECONDS, "Member removed": RESYNC_SECONDS };
        // The recording continues with another experiment.
        compare("leave-dead-host", samples, "c3", tolerances, { recordedSeconds: 310 });
    });

    it("a leave is revoked by a restart", () => {
        addControllers("c2", "c3");
        sim.interruptNextLeave("c3");
        const samples = record(sim, 40, () => sim.requestLeave("c3"));
        compare("leave-revoked", samples, "c3");
        assert.equal(sim.members().length, 3);
    });

    it("another client removes an etcd member", () => {
        addControllers("c2", "c3");
        const samples = record(sim, 40, () => sim.removeEtcdMember(memberId(sim, "c3")));
        compare("oob-leave", samples, "c3", { "No such member ID": RESYNC_SECONDS });
    });

    it("a controller rejoins while its old EtcdMember still exists", () => {
        addControllers("c2", "c3");
        sim.requestLeave("c3");
        sim.advance(70);
        reset("c3");
        sim.startJoin("c3", "controller+worker", "c1");
        compare("rejoin-c3-stale-cr", record(sim, 40), "c3", promotionTolerances);
    });

    it("a wiped controller fails to rejoin", () => {
        addControllers("c2", "c3");
        const samples = record(sim, 60, () => {
            sim.getHost("c3").replaceWithBlankMachine();
            sim.startJoin("c3", "controller+worker", "c1");
        });
        compare("rejoin-wiped", samples, "c3", { NotReady: NOT_READY_TOLERANCE });
        const { units, files } = sim.getHost("c3");
        assert.deepEqual([units.installed?.active, units.installed?.restarts], ["active", 0]);
        assert.match(units.installed?.journal.at(-1) ?? "", /^Joining existing cluster via/);
        assert.ok(files.isFile("/var/lib/k0s/pki/ca.crt"));
        assert.deepEqual(files.list("/var/lib/k0s/etcd"), []);
    });

    /** Does what `k0s reset` does. */
    function reset(name: string): void {
        const host = sim.getHost(name);
        host.stopService();
        sim.world.runAtomically(() => {
            host.units.remove("k0scontroller");
            host.files.removeTree("/var/lib/k0s");
            host.files.removeTree("/run/k0s");
        });
    }

    /** Asserts that the host has the same transitions in the samples as in the recording, at similar intervals. */
    function compare(
        recordingName: string,
        samples: readonly RecordedSample[],
        hostName: string,
        tolerances: Tolerances = {},
        { recordedSeconds = Infinity } = {},
    ): void {
        const { address } = sim.getHost(hostName);
        const recording = readRecording(recordingName);
        const start = recording[0]?.time ?? 0;
        const recorded = transitions(recording, hostName, address).filter(({ time }) => time - start < recordedSeconds);
        assert.ok(recorded.length > 0, "the recording is empty");
        const simulated = withoutTransientStates(transitions(samples, hostName, address), recorded);
        assert.deepEqual(simulated.map(label).sort(), recorded.map(label).sort());
        compareIntervals(recorded, simulated, tolerances);
    }
});

function label({ subject, state }: Transition): string {
    return `${subject}: ${state}`;
}

/** Drops the short-lived simulated states that the recording has missed. */
function withoutTransientStates(simulated: readonly Transition[], recorded: readonly Transition[]): Transition[] {
    const unmatched = new Set(recorded);
    return simulated.filter(({ subject, state, time }, index) => {
        const expected = [...unmatched].find((change) => change.subject === subject);
        if (expected?.state === state) {
            unmatched.delete(expected);
            return true;
        }
        const next = simulated.slice(index + 1).find((change) => change.subject === subject);
        return next === undefined || next.time - time > SAMPLING_GAP_SECONDS;
    });
}

/** Asserts that each interval between recorded transitions matches the simulated interval within the tolerance. */
function compareIntervals(
    recorded: readonly Transition[],
    simulated: readonly Transition[],
    tolerances: Tolerances,
): void {
    const unmatched = new Set(simulated);
    const timed = recorded.map((change) => {
        const match = [...unmatched].find((candidate) => label(candidate) === label(change));
        assert.ok(match !== undefined, `the simulation lacks the transition ${label(change)}`);
        unmatched.delete(match);
        return { ...change, simulatedTime: match.time };
    });
    for (const [index, change] of timed.entries()) {
        const previous = timed.slice(0, index).findLast(({ time }) => time < change.time);
        if (previous === undefined) continue;
        const recordedGap = change.time - previous.time;
        const simulatedGap = change.simulatedTime - previous.simulatedTime;
        const [, tolerance = TOLERANCE_SECONDS] =
            Object.entries(tolerances).find(([text]) => change.state.includes(text)) ?? [];
        const message = `${label(change)} came after ${simulatedGap.toFixed(1)} s, but after ${recordedGap.toFixed(1)} s in the recording`;
        assert.ok(Math.abs(recordedGap - simulatedGap) <= tolerance, message);
    }
}
