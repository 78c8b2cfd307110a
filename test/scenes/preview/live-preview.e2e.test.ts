// @shards 3
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool } from "pulumi-mke";
import { addDatabase, writesSince } from "../../preview/live-scene";
import { K0S_VERSION } from "../../world/sim";
import { withEnvironment } from "../../world/support/ssh-agent";
import { NEXT_PATCH, upgradeTo } from "../../world/support/upgrade";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

const OFFLINE = { PULUMI_MKE_PREVIEW: "offline" };
/** These clusters have no load balancer, which each new controller warns of. */
const UNEXPECTED_WARNING = /warning: (?!.*(ERASED|this cluster will have several controllers, konnectivity))/;

type Settings = Pick<MkeControlPlaneArgs, "bootstrap" | "strategy" | "k0s" | "upgrade" | "dataDir">;

/** What a live preview prints. Whether it succeeds or fails, it must write nothing. */
async function previewLive({ sim, engine }: EndToEndScene, program: PulumiFn): Promise<string> {
    const [events, lines] = [sim.events.length, engine.output.length];
    try {
        await engine.preview(program);
        return engine.output.slice(lines).join("");
    } finally {
        assert.deepEqual(writesSince(sim, events), []);
    }
}

/** `controllers` and `workers`: names in the simulation, by key. */
function components(
    { sim }: EndToEndScene,
    controllers: Readonly<Record<string, string>>,
    workers: readonly string[],
    { bootstrap = false, strategy = "replace-first", ...more }: Settings = {},
): PulumiFn {
    const addresses = (names: Readonly<Record<string, string>>): Record<string, string> =>
        Object.fromEntries(Object.entries(names).map(([key, name]) => [key, sim.getHost(name).address]));
    return () => {
        const shared = { connection: sim.connectionArgs("c1"), ...more };
        const { cluster } = new MkeControlPlane("cp", {
            ...shared,
            bootstrap,
            strategy,
            hosts: addresses(controllers),
        });
        const hosts = addresses(Object.fromEntries(workers.map((name) => [name, name])));
        new MkeWorkerPool("pool", { ...shared, cluster, hosts });
        return Promise.resolve();
    };
}

describeEngine("a live preview through the engine", (start) => {
    it("fails for an unfit host, which an offline preview does not contact", async () => {
        const scene = await start(["w1"]);
        const { sim, engine, program } = scene;
        const unfit = program([], ["w1"], { preflight: { minCpus: 64 } });
        await withEnvironment(OFFLINE, () => engine.preview(unfit));
        assert.deepEqual(
            sim.events.filter(({ kind }) => kind === "program"),
            [],
        );
        await assert.rejects(previewLive(scene, unfit), /the join would be refused: CPUs: \d+ found, 64 required/);
        assert.match(await previewLive(scene, program(["c1"], ["w1"])), /c1: live: adopts the running node c1/);
    });

    it("fails for a shrink that would lose a volume, unless the variable turns it off", async () => {
        const scene = await start(["w1", "w2"], { flapNewNodes: false });
        const withWorkers = (...workers: string[]): PulumiFn => components(scene, { a: "c1" }, workers);
        await scene.engine.up(withWorkers("w1", "w2"));
        addDatabase(scene.sim, "w2", 0);
        await assert.rejects(scene.engine.preview(withWorkers("w1")), /would be refused: [^]*exists only on Node w2/);
        await withEnvironment(OFFLINE, () => scene.engine.preview(withWorkers("w1")));
    });

    it("predicts a bootstrap, a full replacement and a shrinking pool without a false warning @long", async () => {
        const scene = await start(["c2", "c3", "c4", "w1", "w2"], { isBlank: true, flapNewNodes: false });
        const { sim, engine } = scene;
        const settings = { bootstrap: true, k0s: { version: K0S_VERSION } };
        const first = components(scene, { a: "c1", b: "c2" }, ["w1", "w2"], settings);
        const creation = await previewLive(scene, first);
        assert.match(creation, /cp-a: live: creates a new k0s \S+ cluster/);
        for (const name of ["cp-b", "pool-w1"])
            assert.match(creation, new RegExp(`${name}: live: the host passes preflight; .* not bootstrapped yet`));
        assert.doesNotMatch(creation, /warning/);
        await engine.up(first);

        const replacement = await previewLive(scene, components(scene, { a: "c3", b: "c4" }, ["w1", "w2"], settings));
        assert.match(replacement, /cp-a: live: joins the cluster as c3[^]*cp-b: live: joins the cluster as c4/);
        assert.doesNotMatch(replacement, UNEXPECTED_WARNING);

        const shrunk = components(scene, { a: "c1", b: "c2" }, ["w1"], settings);
        const shrinking = await previewLive(scene, shrunk);
        assert.match(shrinking, /pool-w2: live: the removal of \S+ passes the preview's checks/);
        assert.doesNotMatch(shrinking, UNEXPECTED_WARNING);

        addDatabase(sim, "w2", 2);
        await assert.rejects(previewLive(scene, shrunk), /would be refused: [^]*exists only on Node w2/);
    });

    it("predicts an upgrade with a new worker, and a controller that takes another's place @long", async () => {
        const scene = await start(["c2", "c3", "c4", "w1", "w2"], { flapNewNodes: false });
        const { sim, engine } = scene;
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        sim.addJoinedNode("w1", "worker");
        const controllers = { a: "c1", b: "c2", c: "c3" };
        await engine.up(components(scene, controllers, ["w1"], upgradeTo(sim, K0S_VERSION)));

        const upgrade = await previewLive(
            scene,
            components(scene, controllers, ["w1", "w2"], upgradeTo(sim, NEXT_PATCH)),
        );
        for (const name of ["c1", "c3", "w1"]) assert.match(upgrade, new RegExp(`live: upgrades ${name} from`));
        assert.match(upgrade, /pool-w2: live: joins the cluster as w2/);
        assert.doesNotMatch(upgrade, /warning/);

        const swap = await previewLive(
            scene,
            components(scene, { a: "c1", b: "c2", d: "c4" }, ["w1"], upgradeTo(sim, K0S_VERSION)),
        );
        assert.match(swap, /cp-c: live: the removal of \S+ passes the preview's checks/);
        assert.match(swap, /cp-d: live: joins the cluster as c4/);
        assert.doesNotMatch(swap, UNEXPECTED_WARNING);
    });

    it("checks an in-place reinstall of every node, and reports the worker that it would strand @long", async () => {
        const scene = await start(["c2", "c3", "w1"], { flapNewNodes: false });
        const controllers = { a: "c1", b: "c2", c: "c3" };
        await scene.engine.up(components(scene, controllers, ["w1"], { strategy: "in-place" }));
        const moved = components(scene, controllers, ["w1"], { strategy: "in-place", dataDir: "/data/k0s" });
        const output = await previewLive(scene, moved);
        assert.match(output, /cp-a: live: the removal .* would be refused now, but .*\s+workers would lose API access/);
        for (const name of ["cp-b", "cp-c", "pool-w1"]) {
            assert.match(output, new RegExp(`${name}: live: the removal of \\S+ passes the preview's checks`));
            assert.match(output, new RegExp(`${name}: live: joins the cluster`));
        }
        assert.doesNotMatch(output, UNEXPECTED_WARNING);
    });
});
