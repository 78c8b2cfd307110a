import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Host } from "../../../provider/adapters/host";
import { CommandError, ConnectionError, RefusedError, TimeoutError } from "../../../provider/basics/errors";
import { checkReachability } from "../../../provider/stages/checks/check-reachability";
import { blankHost, cluster } from "../../decide/build";
import { type Calls, callsStartingWith } from "../../world/support/fake-calls";
import { fakeHost } from "../../world/support/fake-host";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome, logNotesOf } from "../../world/support/stage-outcome";
import { useFakeClock } from "../../world/support/fake-clock";

type Answer = Awaited<ReturnType<Host["probePort"]>>;

const two = cluster({}, ["c1", "c2"]);
/** What is not open: `10.0.0.1:2380` to its answer. */
type Closed = Readonly<Record<string, Answer>>;
const reach = (closed: Closed): Pick<Host, "probePort"> => ({
    probePort: async (host, port) => closed[`${host}:${port}`] ?? "open",
});

/** c3 is about to join c1 and c2, which both can be logged in to. */
async function check(
    closed: Closed,
    options: OperationFixtureOptions = {},
    listed: readonly string[] = [],
    others: Readonly<Record<string, Partial<Host>>> = {},
): Promise<{ calls: Calls; outcome: unknown; lines: readonly string[] }> {
    const world: OperationFixture = buildOperation({ cluster: two, ...options, target: reach(closed) });
    const controllers = ["c1", "c2", ...listed].map((name) =>
        fakeHost(name, world.calls, { facts: blankHost(name), overrides: { ...reach(closed), ...others[name] } }),
    );
    const outcome = await stageOutcome(world, (operation) => checkReachability(operation, controllers));
    return { calls: world.calls, outcome, lines: logNotesOf(world) };
}

describe("connectivity of a new controller", () => {
    useFakeClock();

    it("is tried from every controller, and from it to every port of each", async () => {
        const { calls, outcome } = await check({});
        assert.equal(outcome, "10 paths open");
        assert.deepEqual(callsStartingWith(calls, "c1 probePort", "c2 probePort"), [
            "c1 probePort 10.0.0.3:2380",
            "c1 probePort 10.0.0.3:10250",
            "c2 probePort 10.0.0.3:2380",
            "c2 probePort 10.0.0.3:10250",
        ]);
        assert.deepEqual(
            callsStartingWith(calls, "c3 probePort"),
            ["10.0.0.1", "10.0.0.2"].flatMap((host) =>
                [2380, 6443, 9443].map((port) => `c3 probePort ${host}:${port}`),
            ),
        );
    });

    it("is not tested from a listed controller that is not a member", async () => {
        const others = { c4: { probePort: async () => "blocked" as const } };
        const { calls, outcome, lines } = await check({}, {}, ["c4"], others);
        assert.equal(outcome, "10 paths open");
        assert.deepEqual(callsStartingWith(calls, "c4 probePort"), []);
        assert.deepEqual(lines, []);
    });

    it("skips and reports a listed controller that rejects the login", async () => {
        const off = new ConnectionError({ stage: "connecting", host: "10.0.0.4", what: "no connection to port 22" });
        const { outcome, lines } = await check({}, {}, ["c4"], { c4: { probe: () => Promise.reject(off) } });
        assert.equal(outcome, "10 paths open");
        assert.deepEqual(lines, [
            "warning: skipping the reachability check from 10.0.0.4: connecting on 10.0.0.4: no connection to port 22",
        ]);
    });

    it("skips and reports a member that does not respond over SSH", async () => {
        const off = new ConnectionError({ stage: "connecting", host: "10.0.0.2", what: "no connection to port 22" });
        const { calls, lines } = await check({}, {}, [], { c2: { exists: () => Promise.reject(off) } });
        assert.deepEqual(callsStartingWith(calls, "c2 probePort"), []);
        assert.match(lines.join("\n"), /skipping the reachability check from 10.0.0.2/);
    });

    it("skips a listed controller that times out, but fails on any other error", async () => {
        const details = { stage: "probing the host", host: "10.0.0.4", what: "no answer" };
        const limits: number[] = [];
        const failing = (failure: Error): Partial<Host> => ({
            probe: (_paths, deadline) => {
                limits.push(deadline.remaining);
                return Promise.reject(failure);
            },
        });
        const { outcome } = await check({}, {}, ["c4"], { c4: failing(new TimeoutError(details)) });
        assert.equal(outcome, "10 paths open");
        assert.ok(limits.every((limit) => limit <= 20_000));
        const other = new CommandError(details);
        await assert.rejects(check({}, {}, ["c4"], { c4: failing(other) }), other);
    });

    it("needs no kubelet's port on a plain controller", async () => {
        const { calls } = await check({}, { inputs: { role: "controller" } });
        assert.deepEqual(callsStartingWith(calls, "c1"), ["c1 probePort 10.0.0.3:2380"]);
    });

    it("is tested on the cluster's configured ports", async () => {
        const { calls } = await check({}, { apiPort: 7443, config: { spec: { api: { k0sApiPort: 9999 } } } });
        assert.deepEqual(
            callsStartingWith(calls, "c3 probePort 10.0.0.2"),
            [2380, 7443, 9999].map((port) => `c3 probePort 10.0.0.2:${port}`),
        );
    });

    it("includes the join token's address if that is not a controller's", async () => {
        const config = { spec: { api: { externalAddress: "k8s.example.com" } } };
        const { calls } = await check({}, { config });
        assert.deepEqual(callsStartingWith(calls, "c3 probePort k8s.example.com"), [
            "c3 probePort k8s.example.com:9443",
        ]);
        await assert.rejects(
            check(
                { "k8s.example.com:9443": "refused" },
                { config, inputs: { timeouts: { ...buildOperation().operation.inputs.timeouts, api: 1 } } },
            ),
            refusal("10.0.0.3 → k8s.example.com:9443 is refused"),
        );
        const withPort = { spec: { api: { externalAddress: "k8s.example.com:8443", k0sApiPort: 9999 } } };
        const there = await check({}, { config: withPort });
        assert.deepEqual(callsStartingWith(there.calls, "c3 probePort k8s.example.com"), [
            "c3 probePort k8s.example.com:8443",
        ]);
        const onPeer = { spec: { api: { externalAddress: "10.0.0.2:8443" } } };
        await assert.rejects(
            check({ "10.0.0.2:8443": "refused" }, { config: onPeer }),
            refusal("10.0.0.3 → 10.0.0.2:8443 is refused"),
        );
    });

    it("excludes the controller itself if it is already a member", async () => {
        const { calls } = await check({}, { cluster: cluster() });
        assert.deepEqual(callsStartingWith(calls, "c3 probePort 10.0.0.3"), []);
    });

    it("passes on a refused connection if nothing should listen yet", async () => {
        const { outcome } = await check({ "10.0.0.3:2380": "refused", "10.0.0.3:10250": "refused" });
        assert.equal(outcome, "10 paths open");
    });

    const refusal =
        (...paths: readonly string[]) =>
        (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.deepEqual(error.details.what.replace(/ \(and \d+ more\)/, "").split("\n  "), paths);
            return true;
        };

    it("fails if a port that should be open is closed", async () => {
        await assert.rejects(check({ "10.0.0.2:9443": "refused" }), refusal("10.0.0.3 → 10.0.0.2:9443 is refused"));
    });

    it("fails on dropped packets, and lists every blocked path", async () => {
        const closed: Closed = { "10.0.0.3:2380": "blocked", "10.0.0.1:2380": "blocked" };
        await assert.rejects(
            check(closed),
            refusal(
                "10.0.0.1 → 10.0.0.3:2380 is blocked",
                "10.0.0.2 → 10.0.0.3:2380 is blocked",
                "10.0.0.3 → 10.0.0.1:2380 is blocked",
            ),
        );
    });
});

describe("connectivity of a new worker", () => {
    useFakeClock();

    it("is tested only to the API server in its join token", async () => {
        const config = { spec: { api: { externalAddress: "k8s.example.com", port: 7443 } } };
        assert.deepEqual((await check({}, { name: "w1", config })).calls, ["w1 probePort k8s.example.com:7443"]);
        assert.deepEqual((await check({}, { name: "w1" })).calls, ["w1 probePort 10.0.0.1:6443"]);
    });

    it("fails if that API server does not listen", async () => {
        await assert.rejects(check({ "10.0.0.1:6443": "refused" }, { name: "w1" }), RefusedError);
    });
});
