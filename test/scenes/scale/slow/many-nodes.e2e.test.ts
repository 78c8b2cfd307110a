// @shards 2
import assert from "node:assert/strict";
import { it } from "mocha";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode } from "pulumi-mke";
import { RESOURCES } from "../../../world/sim";
import { THE_END } from "../../e2e/ends";
import { leftOn } from "../../../world/support/machines";
import { READ_ONLY_SCRIPTS } from "../../../world/support/read-only-scripts";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine } from "../../e2e/scene";

const CONTROLLERS = ["c1", "c2", "c3"];
const WORKERS = Array.from({ length: 20 }, (_, index) => `w${index + 1}`);

describeEngine(
    "three controllers and twenty workers",
    (start) => {
        it("join in one up, workers side by side, and go in one destroy, with the cluster only where that is asked for @long", async () => {
            const scene = await start(["c2", "c3", ...WORKERS]);
            const { sim, engine, program } = scene;
            // As many at a time as on a machine with two cores, wherever this runs.
            await engine.up(program(CONTROLLERS, WORKERS), { parallel: 8 });
            assert.deepEqual(scene.sim.memberNames(), CONTROLLERS);
            assert.ok(atOnce(scene, WORKERS) > 1, "workers join side by side");
            assert.equal(atOnce(scene, CONTROLLERS, 0, ON_ITS_OWN), 1);
            assert.deepEqual(await engine.refresh(), { same: 1 + CONTROLLERS.length + WORKERS.length });

            // All at once: no controller begins when the workers have gone already.
            const parallel = CONTROLLERS.length + WORKERS.length;
            await assert.rejects(engine.destroy({ parallel }), /nothing permits that[^]*onLastController/);
            assert.equal(namesOfNodes(scene).length, CONTROLLERS.length + WORKERS.length);

            const controllers = program(CONTROLLERS, [], { onLastController: "reset" });
            await engine.up(() => Promise.all([controllers(), program([], WORKERS)()]).then(() => undefined));
            sim.assertInvariants();
            const began = sim.events.length;
            await engine.destroy({ parallel });
            assert.ok(atOnce(scene, WORKERS, began) > 1, "workers leave side by side");
            assert.equal(atOnce(scene, CONTROLLERS, began, ON_ITS_OWN), 1);
            const firstLeave = sim.events.findIndex(({ kind }, at) => at >= began && kind === "etcd");
            const later = sim.events
                .slice(firstLeave)
                .filter(({ kind, detail }) => kind === "node" && /^w.* deleted$/.test(detail));
            assert.deepEqual(later, [], "no controller leaves before the workers are gone");
            assert.match(engine.output.join(""), /c\d .*waiting for this run's operations on w\d+/);
            for (const { name } of sim.hosts) assert.deepEqual(leftOn(sim.getHost(name)), []);
            assert.deepEqual(await engine.resourceNames("Node"), []);
        });

        it("go with the cluster in one destroy, also where few of them may go at a time @long", async () => {
            const scene = await start(["c2", "c3", "w1", "w2", "w3"]);
            const { sim, engine, program } = scene;
            for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
            for (const name of ["w1", "w2", "w3"]) sim.addJoinedNode(name, "worker");
            const controllers = program(CONTROLLERS, [], { onLastController: "reset" });
            const workers = program([], ["w1", "w2", "w3"]);
            await engine.up(() => Promise.all([controllers(), workers()]).then(() => undefined));
            await engine.destroy({ parallel: CONTROLLERS.length + 1 });
            for (const { name } of sim.hosts) assert.deepEqual(leftOn(sim.getHost(name)), []);
        });

        it("leave a worker that the cluster did not know any more to be reset after its end @long", async () => {
            const scene = await start(["w1"]);
            const { sim, engine } = scene;
            sim.addJoinedNode("w1", "worker");
            await engine.up(() => {
                const w1 = new MkeWorkerNode("w1", argsOf(scene, "w1"));
                new MkeControllerNode("c1", { ...argsOf(scene, "c1"), onLastController: "reset" }, { dependsOn: w1 });
                return Promise.resolve();
            });
            await assert.rejects(engine.destroy(), /other Nodes still exist: w1/);
            sim.assertInvariants();
            assert.deepEqual(await engine.resourceNames("Node"), ["c1", "w1"]);
            // By hand, as `kubectl delete node` does; its kubelet does not register again.
            sim.cluster.store.delete(RESOURCES.nodes, "w1");
            await engine.destroy();
            assert.match(engine.output.join(""), /w1 .*its cluster was destroyed: resetting the host only/);
            for (const { name } of sim.hosts) assert.deepEqual(leftOn(sim.getHost(name)), []);
        });
    },
    THE_END,
);

function argsOf({ sim }: EndToEndScene, name: string): MkeControllerNodeArgs {
    const { address } = sim.getHost(name);
    const controllers = [{ host: sim.getHost("c1").address, connection: sim.connectionArgs("c1") }];
    return {
        host: address,
        connection: sim.connectionArgs(name),
        cluster: { controllers },
        preflight: { os: false, minDiskMiB: false },
    };
}

function namesOfNodes({ sim }: EndToEndScene): string[] {
    return sim.cluster.store.list(RESOURCES.nodes).map(({ metadata }) => metadata.name);
}

/** Programs that change a controller that comes or goes; others also run on the one that helps. */
const ON_ITS_OWN = /^(install-service|service|reset|clean-up)$/;

/** How many of these hosts were between their first change and their last, at most. `since`: an earlier number of events. */
function atOnce({ sim }: EndToEndScene, names: readonly string[], since = 0, programs = /./): number {
    const changes = sim.events.map(({ kind, detail, host = "" }, at) => {
        const isChange = at >= since && kind === "program" && !READ_ONLY_SCRIPTS.has(detail) && programs.test(detail);
        return isChange ? host : "";
    });
    const spans = names
        .map((name) => [changes.indexOf(name), changes.lastIndexOf(name)] as const)
        .filter(([begin]) => begin !== -1);
    return Math.max(...spans.map(([begin]) => spans.filter(([from, to]) => from <= begin && begin <= to).length));
}
