import assert from "node:assert/strict";
import type { Simulation } from "../../world/sim";
import { BALANCER_HOOKS, ran, type Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const ZONES = ["192.0.2.201", "192.0.2.202"];
const JOINED = "echo joined";
const quick = { role: "controller" as const, all: { timeouts: { api: 15 }, hooks: { afterAdd: [JOINED] } } };
const lone = { ...quick, cp: "c1", balancer: "spread", targets: "c1" } as const;

/** Sets the targets of each zone. */
function setZones(sim: Simulation, ...targets: string[]): void {
    for (const [at, names] of targets.entries())
        sim.world.network.addLoadBalancer(
            ZONES[at] ?? "",
            names.split(" ").map((name) => sim.getHost(name)),
        );
}

function zonal(name: string, ...targets: string[]): (sim: Simulation) => string {
    return (sim) => {
        setZones(sim, ...targets);
        sim.world.network.dnsRecords.set(name, ZONES.slice(0, targets.length));
        return name;
    };
}

function assertUnharmed({ erased, sim }: Scene): void {
    assert.deepEqual([erased, sim.events.filter(({ detail }) => detail === "reject-connections")], [[], []]);
}

describeScenes("the external address", __filename, [
    {
        title: "keeps the controllers of a zonal balancer until their successors are registered",
        start: { ...quick, cp: "c1 c2", balancer: zonal("api.example.org", "c1", "c2") },
        async play(scene) {
            assert.match(await scene.tryUp({ cp: "c3 c4" }), /only to controllers that this run removes/);
            assertUnharmed(scene);
            setZones(scene.sim, "c1 c3", "c2 c4");
            await scene.up({ cp: "c3 c4" });
            assert.deepEqual(scene.sim.memberNames(), ["c3", "c4"]);
            assert.doesNotMatch(scene.warnings, /externalAddress/);
        },
    },
    {
        title: "lets a shrink empty a zone, with a warning",
        start: { ...quick, cp: "c1 c2", balancer: zonal("api.example.org", "c1", "c2") },
        async play(scene) {
            await scene.up({ cp: "c1" });
            assert.match(scene.warnings, /until DNS drops it/);
        },
    },
    {
        title: "keeps the last target of a cloud's balancer without a failover test, and allows a revert",
        start: { ...lone, balancer: zonal("api-1.elb.eu-west-1.amazonaws.com", "c1") },
        async play(scene) {
            assert.match(await scene.tryUp({ cp: "c2" }), /only to controllers that this run removes/);
            assertUnharmed(scene);
            await scene.up();
            assert.deepEqual(scene.erased, ["c2"]);
        },
    },
    {
        title: "keeps a controller while the address is dead, unless allowStrandedWorkers is set",
        start: lone,
        async play(scene) {
            scene.once(ran(JOINED, "c2"), () => scene.retarget(""));
            assert.match(await scene.tryUp({ cp: "c2" }), /reaches no API server/);
            assertUnharmed(scene);
            await scene.up({ cp: "c2", plane: { allowStrandedWorkers: true } });
            assert.deepEqual(scene.erased, ["c1"]);
        },
    },
    {
        title: "announces a failover test, skips it after Ctrl-C, and reports its outage on the retry",
        start: lone,
        async play(scene) {
            const onOutput = (text: string): void => {
                if (text.includes("a failover test follows")) scene.cancel();
            };
            assert.match(await scene.tryUp({ cp: "c2" }, { onOutput }), /the run was cancelled/);
            assertUnharmed(scene);
            const error = await scene.tryUp({ cp: "c2" });
            assert.match(error, /The test failed new connections/);
            assert.doesNotMatch(error, /Nothing was changed/);
            assert.deepEqual(scene.served, ["c1"]);
        },
    },
    {
        title: "fails a reboot, and its retry, until the address responds again",
        start: lone,
        async play(scene) {
            const reboot = { all: { maintenance: { id: "a", reboot: "always" } } } as const;
            scene.once(
                ({ detail }) => detail === "power off",
                () => scene.retarget(""),
            );
            for (const run of ["first", "second"])
                assert.match(await scene.tryUp(reboot), /reaches no API server/, run);
            scene.retarget("c1");
            await scene.up(reboot);
        },
    },
    {
        title: "destroys a cluster whose address leads to the controller that leaves first",
        start: { ...lone, cp: "c1 c2", targets: "c1 c2", pools: { pool: "w1" }, plane: { onDestroy: "reset" } },
        async play(scene) {
            scene.retarget("c2");
            assert.equal(await scene.destroy(), "");
            assert.deepEqual(scene.erased, ["w1", "c2", "c1"]);
        },
    },
    {
        title: "does not mistake the replacement of a machine for a destroy",
        start: { ...lone, cp: "c1 c2", plane: { onDestroy: "reset" } },
        async play(scene) {
            scene.retarget("c2");
            const [outcome] = await scene.stack.deleteForMachineReplacement("cp-n2");
            assert.deepEqual(scene.served, ["c2"]);
            assert.match(outcome?.error?.message ?? "", /leads only to this controller/);
        },
    },
    {
        title: "warns when a targeted destroy removes the only target",
        start: { ...lone, cp: "c1 c2", plane: { onDestroy: "reset" } },
        async play(scene) {
            scene.retarget("c2");
            assert.equal(await scene.destroy({ targets: ["cp-n2"] }), "");
            assert.match(scene.warnings, /leads only to this controller/);
        },
    },
    {
        title: "advises a destroy to store allowStrandedWorkers first",
        start: { ...lone, cp: "c1 c2", plane: { onDestroy: "reset" } },
        async play(scene) {
            const target = { targets: ["cp-n2"] };
            scene.sim.addJoinedNode("w1", "worker");
            scene.retarget("");
            assert.match(await scene.destroy(target), /store it with a `pulumi up` that keeps/);
            await scene.up({ plane: { allowStrandedWorkers: true } });
            assert.equal(await scene.destroy(target), "");
            assert.deepEqual(scene.erased, ["c2"]);
        },
    },
    {
        title: "names the hook of a killed restart when a join finds its port closed",
        start: { cp: "c1", role: "controller", balancer: "spread", all: { hooks: BALANCER_HOOKS } },
        async play(scene) {
            scene.once(ran("sleep 30"), scene.kill);
            await scene.tryUp({ plane: { restartTriggers: [1] } });
            await scene.wait();
            assert.match(await scene.tryUp({ cp: "c2" }), /run the commands of `hooks.afterStart`/);
            scene.sim.getHost("c1").rejectedPorts = [];
            await scene.up({ cp: "c2" });
        },
    },
]);
