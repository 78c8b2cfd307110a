// @shards 3
import assert from "node:assert/strict";
import { it } from "mocha";
import { RESOURCES } from "../../world/sim";
import { withEnvironment } from "../../world/support/ssh-agent";
import { adopt, BALANCED, installed, nodeNames, outputOf, programOf, refusalOf } from "../e2e/edits";
import { describeEngine, writesIn } from "../e2e/scene";

const CONTINUE = { continueOnError: true };
const WORKERS = ["w1", "w2", "w3"];

describeEngine("a slip in a worker pool", (start) => {
    it("leaves hosts alone after a rename without an alias, and moves them with takeOver", async () => {
        const scene = await start(["w1"], BALANCED);
        const edit = { controllers: ["c1"], workers: ["w1"] };
        await adopt(scene, edit);
        const since = scene.sim.events.length;
        const renamed = { ...edit, poolName: "general" };
        const said = await refusalOf(scene, () => scene.engine.up(programOf(scene, renamed), CONTINUE));
        assert.match(said, /warning: \S+ 10\.77\.0\.12 was last declared as "worker-10\.77\.0\.12"/);
        assert.match(said, /the program still lists this host, as the worker "general-10\.77\.0\.12".*#still-declared/);
        assert.deepEqual(writesIn(scene.sim, since), []);

        await scene.engine.up(programOf(scene, { ...renamed, pool: { adopt: "takeOver" } }));
        assert.deepEqual(await scene.engine.resourceNames("mke:WorkerNode"), ["general-10.77.0.12"]);
        assert.deepEqual(installed(scene), ["c1", "w1"]);
    });

    for (const [form, before, after] of [
        ["record", { a: "w1" }, { a: "w2" }],
        ["list", ["w1"], ["w2"]],
    ] as const) {
        it(`keeps a worker until its successor has joined, also in later runs (${form}) @long`, async () => {
            const scene = await start(["w1", "w2"], BALANCED);
            await adopt(scene, { controllers: ["c1"], workers: before });
            const { failingScripts: failing } = scene.sim.getHost("w2");
            failing.set("install-service", "no space left on device");
            const up = () => scene.engine.up(programOf(scene, { controllers: ["c1"], workers: after }), CONTINUE);
            for (const run of ["create", "update"]) {
                assert.match(
                    await refusalOf(scene, up),
                    /it stays in the cluster, because "worker-\S+" did not join/,
                    run,
                );
                assert.deepEqual(nodeNames(scene), ["c1", "w1"]);
            }
            failing.clear();
            await up();
            assert.deepEqual(nodeNames(scene), ["c1", "w2"]);
        });
    }

    it("finishes a failed join under its new name after nodeName is reverted @long", async () => {
        const scene = await start(["w1"], BALANCED);
        const edit = { controllers: ["c1"], workers: ["w1"] };
        await adopt(scene, edit);
        const { failingScripts: failing } = scene.sim.getHost("w1");
        failing.set("install-service", "no space left on device");
        await refusalOf(scene, () => scene.engine.up(programOf(scene, { ...edit, pool: { nodeName: "main" } })));
        failing.clear();
        await scene.engine.up(programOf(scene, edit));
        assert.deepEqual(nodeNames(scene), ["c1", "main"]);
    });

    it("keeps a worker whose input is a rejected promise, which lets the engine start its deletes @long", async () => {
        const scene = await start(["w1"], BALANCED);
        const edit = { controllers: ["c1"], workers: ["w1"] };
        await adopt(scene, edit);
        const up = () =>
            scene.engine.up(() =>
                programOf(scene, { ...edit, pool: { labels: Promise.reject(new Error("lookup failed")) } })(),
            );
        // The SDK reports the rejection; mocha would take it for this test's.
        const listeners = process.listeners("unhandledRejection");
        process.removeAllListeners("unhandledRejection");
        const said = await refusalOf(scene, up).finally(() =>
            listeners.forEach((one) => process.on("unhandledRejection", one)),
        );
        assert.match(said, /failed before it could register it/);
        assert.deepEqual(nodeNames(scene), ["c1", "w1"]);
    });

    it("resets no worker whose successor could not join @long", async () => {
        const scene = await start(["w1", "w2"], BALANCED);
        const edit = { controllers: ["c1"], workers: ["w1", "w2"] };
        await adopt(scene, { ...edit, pool: { triggers: [0] } });
        const k0s = { installPath: "/opt/bin/k0s", downloadUrl: "https://downloads.example.com/typo" };
        for (const [pool, expected] of [
            [{ dataDir: "/data/k0s", preflight: { os: false, minDiskMiB: 10 ** 7 } }, /free disk/],
            [{ triggers: [1], k0s }, /download/],
            [{ nodeName: "c1" }, /the name c1 is taken/],
        ] as const) {
            const said = await refusalOf(scene, () => scene.engine.up(programOf(scene, { ...edit, pool }), CONTINUE));
            assert.match(
                said,
                new RegExp(`was not removed, because its successor could not join [^]*${expected.source}`),
            );
            assert.deepEqual(nodeNames(scene), ["c1", "w1", "w2"]);
        }
    });

    for (const strategy of ["replace-first", "in-place"] as const) {
        it(`reinstalls at most maxUnavailable workers at once, and stops at a failure (${strategy}) @long`, async () => {
            const scene = await start(WORKERS, BALANCED);
            const { sim, engine } = scene;
            const edit = {
                controllers: ["c1"],
                workers: WORKERS,
                pool: { maxUnavailable: 1, strategy, triggers: [0] },
            };
            await adopt(scene, edit);
            let fewest = Infinity;
            sim.onEvent(() => (fewest = Math.min(fewest, sim.cluster.store.list(RESOURCES.nodes).length)));
            // Without the chain, a waiting node is refused in its delete, after which the engine never exits under --continue-on-error.
            const options = { continueOnError: strategy === "in-place" };
            const up = () => engine.up(programOf(scene, { ...edit, pool: { ...edit.pool, triggers: [1] } }), options);

            for (const name of WORKERS)
                sim.getHost(name).failingScripts.set("install-service", "no space left on device");
            assert.match(await refusalOf(scene, up), /no space left on device/);
            assert.match(await refusalOf(scene, up), /no space left on device/);
            for (const name of WORKERS) sim.getHost(name).failingScripts.clear();
            await up();
            assert.equal(fewest, 3);
            assert.deepEqual(nodeNames(scene), ["c1", ...WORKERS]);
        });
    }
});

describeEngine("a preview", (start) => {
    it("names departing hosts and the change in voters offline, without connecting, and refuses a new role for all controllers", async () => {
        const scene = await start(["c2", "c3", "w1", "w2"], BALANCED);
        const { sim, engine } = scene;
        const edit = { controllers: ["c1", "c2", "c3"], workers: ["w1", "w2"] };
        await adopt(scene, edit);
        const since = sim.events.length;
        const preview = (program: ReturnType<typeof programOf>) =>
            withEnvironment({ PULUMI_MKE_PREVIEW: "offline" }, () => engine.preview(program));

        const said = await outputOf(scene, () => preview(programOf(scene, { controllers: ["c1"] })));
        assert.match(
            said,
            /cp: no longer listed: 10\.77\.0\.12, 10\.77\.0\.13 will be drained, removed from etcd and ERASED/,
        );
        assert.match(said, /cp: 3 → 1 controllers; etcd's fault tolerance 1 → 0/);
        assert.match(said, /warning: worker: the whole pool \(2 workers\) goes: 10\.77\.0\.14, 10\.77\.0\.15/);

        const newRole = programOf(scene, { ...edit, plane: { role: "controller" } });
        assert.match(
            await refusalOf(scene, () => preview(newRole)),
            /Set `strategy: "in-place"`.*#replacement-refused/,
        );
        assert.deepEqual(
            sim.events.slice(since).filter(({ kind }) => kind === "program"),
            [],
        );
    });

    it("passes the advised in-place strategy with no warning but the erasure, and the update then succeeds @long", async () => {
        const scene = await start(["c2"], BALANCED);
        await adopt(scene, { controllers: ["c1", "c2"] });
        const program = programOf(scene, {
            controllers: ["c1", "c2"],
            plane: { role: "controller", strategy: "in-place" },
        });
        const said = await outputOf(scene, () => scene.engine.preview(program));
        assert.match(
            said,
            /role changed\. Effect: 10\.77\.0\.11 is drained, removed from etcd and ERASED;?\s+then it joins again \(2 → 1 → 2/,
        );
        assert.doesNotMatch(said, /warning: cp\S*: (?!will be replaced)/);
        await scene.engine.up(program);
        assert.deepEqual([scene.sim.memberNames(), nodeNames(scene)], [["c1", "c2"], []]);
    });
});
