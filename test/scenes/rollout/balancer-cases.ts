/** The external address keeps working (safety.md 37). */
import assert from "node:assert/strict";
import type { SimHost, Simulation } from "../../world/sim";
import { differences } from "../../world/engine/convergence";
import type { TargetGroup } from "../../world/support/target-group";
import type { RolloutCase } from "../../world/engine/fleet";

const ADDRESS = "192.0.2.200";
const THREE = ["c1", "c2", "c3"];
const lone = { controllers: ["c1"], workers: ["w1"], all: { timeouts: { api: 40 } } };
const hooks = { beforeStop: ["echo leave"], afterStart: ["echo return"] };

const groupOf = (sim: Simulation): TargetGroup<SimHost> =>
    sim.world.network.targetGroups.get(ADDRESS) ?? assert.fail("no balancer");

const withTargets =
    (names: readonly string[], hasHairpin = true) =>
    (sim: Simulation): string => {
        sim.addNetworkLoadBalancer(ADDRESS, hasHairpin).register(...names.map((name) => sim.getHost(name)));
        sim.advance(30);
        return ADDRESS;
    };

/** The hooks that ran on a host, and the changes to its service. */
const historyOf = ({ events }: Simulation, name: string): string[] =>
    events
        .filter(({ host, detail }) => host === name && ["run-command", "service"].includes(detail))
        .map(({ values }) => values?.["COMMAND"] ?? values?.["ACTION"] ?? "")
        .filter((step) => /echo|start|stop/.test(step));

export const BALANCER_CASES: readonly RolloutCase[] = [
    ...[true, false].map((hasHairpin): RolloutCase => ({
        title: `keeps the balancer's last target until its successor is registered${hasHairpin ? "" : ", without hairpin @long"}`,
        start: lone,
        balancer: withTargets(["c1"], hasHairpin),
        async play(fleet) {
            const { sim } = fleet;
            assert.match(
                await fleet.tryUp({ controllers: ["c2"] }),
                /leads only to this controller, and did not fail over/,
            );
            await fleet.wait();
            assert.deepEqual(differences(sim, ["c1", "c2", "w1"]), []);
            groupOf(sim).register(sim.getHost("c2"));
            await fleet.converge({ controllers: ["c2"] });
            assert.deepEqual(differences(sim, ["c2", "w1"]), []);
        },
    })),
    {
        title: "removes no controller while the balancer knows only those that leave @long",
        start: { ...lone, controllers: ["c1", "c2"] },
        balancer: withTargets(["c1", "c2"]),
        async play(fleet) {
            assert.match(await fleet.tryUp({ controllers: ["c3", "c4"] }), /only to controllers that this run removes/);
            assert.deepEqual(differences(fleet.sim, [...THREE, "c4", "w1"]), []);
            assert.doesNotMatch(fleet.log, /testing a failover/);
        },
    },
    {
        title: "replaces the active controller behind a failover balancer @long",
        start: lone,
        balancer(sim) {
            sim.world.network.addLoadBalancer(ADDRESS, [sim.getHost("c1"), sim.getHost("c2")], {}, true);
            return ADDRESS;
        },
        async play(fleet) {
            await fleet.up({ controllers: ["c2"] });
            assert.match(fleet.log, /testing a failover/);
            assert.deepEqual([differences(fleet.sim, ["c2", "w1"]), fleet.sim.getHost("c1").rejectedPorts], [[], []]);
        },
    },
    {
        title: "reports an address whose last target is dead, and lets that controller leave @long",
        start: { controllers: THREE, all: { onUnreachable: "remove-from-cluster" } },
        balancer: withTargets(["c3", "c1"]),
        async play(fleet) {
            const { sim } = fleet;
            withTargets(["c3"])(sim);
            sim.getHost("c3").powerOff();
            await fleet.wait();
            await fleet.stack.refresh();
            assert.match(fleet.log, /warning: spec.api.externalAddress .* reaches no API server/);
            await fleet.up({ controllers: ["c1", "c2"] });
            assert.equal(sim.members().length, 2);
        },
    },
    {
        title: "waits with a join until the balancer has a target @long",
        start: { controllers: ["c1"] },
        balancer: withTargets([]),
        async play(fleet) {
            const { sim } = fleet;
            const error = await fleet.tryUp({ workers: ["w1"], all: { timeouts: { api: 30 } } });
            assert.match(error, /Check that the load balancer has a listener/);
            sim.world.clock.after(180, () => groupOf(sim).register(sim.getHost("c1")));
            await fleet.up({ workers: ["w1"] });
            assert.match(fleet.log, /waiting for the load balancer to have a healthy target/);
        },
    },
    {
        title: "restarts no second controller until the balancer uses the first again, and runs the hooks around each stop @long",
        start: { controllers: THREE, all: { hooks, timeouts: { api: 90 } } },
        balancer: withTargets(THREE),
        async play(fleet) {
            const { sim } = fleet;
            const program = { plane: { restartTriggers: [1] } };
            await fleet.wait();
            fleet.once(
                ({ detail }) => detail === "run-command",
                ({ host }) => {
                    sim.addNetworkLoadBalancer(ADDRESS).register(
                        ...THREE.filter((name) => name !== host).map((name) => sim.getHost(name)),
                    );
                },
            );
            for (const run of ["first", "second"])
                assert.match(await fleet.tryUp(program), /does not use this controller again/, run);
            const [first = "", ...others] = new Set(fleet.restarted);
            assert.deepEqual(others, []);
            groupOf(sim).register(sim.getHost(first));
            await fleet.converge(program);
            await fleet.up({ ...program, controllers: ["c1", "c2"] });
            assert.deepEqual(historyOf(sim, first).slice(0, 3), ["echo leave", "restart", "echo return"]);
            assert.deepEqual(historyOf(sim, "c3").slice(-2), ["echo return", "echo leave"]);
        },
    },
];
