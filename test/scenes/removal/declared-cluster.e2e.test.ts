// @shards 3
import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { type MakeMachine, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import {
    adopt,
    BALANCED,
    hostsOf,
    installed,
    nodeNames,
    outputOf,
    programOf,
    refusalOf,
    RESET,
    sharedInputs,
} from "../e2e/edits";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, watchVoters, writesIn } from "../e2e/scene";

const THREE = ["c1", "c2", "c3"];
const CONTINUE = { continueOnError: true };
/** What the simulation reports of a cluster that was destroyed on purpose. */
const DESTROYED = /no quorum|member c1 .* is a ghost/;

/** Stands in for a machine that a new image replaces. */
class Disk extends pulumi.dynamic.Resource {
    constructor(name: string, image: string, opts: pulumi.CustomResourceOptions) {
        const provider: pulumi.dynamic.ResourceProvider<{ image: string }> = {
            create: (inputs) => Promise.resolve({ id: inputs.image, outs: inputs }),
            diff: (id, _olds, news) => Promise.resolve({ changes: id !== news.image, replaces: ["image"] }),
        };
        super(provider, name, { image }, opts);
    }
}

describeEngine(
    'a cluster with onDestroy: "reset"',
    (start) => {
        it("survives the replacement of its only controller, and is destroyed by destroy --run-program", async () => {
            const scene = await start([], BALANCED);
            const edit = { controllers: ["c1"], plane: RESET };
            await adopt(scene, edit);
            const since = scene.sim.events.length;
            const renamed = programOf(scene, { ...edit, plane: { ...RESET, nodeName: "main" } });
            assert.match(await refusalOf(scene, () => scene.engine.up(renamed)), /nodeName erases the only controller/);
            assert.deepEqual(writesIn(scene.sim, since), []);
            await scene.engine.destroyWithProgram(programOf(scene, edit));
            assert.deepEqual(installed(scene), []);
        });

        it("survives replacements that only the delete can detect @long", async () => {
            const scene = await start(["c2"], BALANCED);
            const { engine } = scene;
            const keyed = (opts = {}) => ({ ...RESET, hosts: { a: { host: scene.sim.getHost("c1").address, opts } } });
            await adopt(scene, { controllers: ["c1"], plane: keyed() });

            const forced = programOf(scene, { controllers: [], plane: keyed({ deleteBeforeReplace: true }) });
            const replace = [await engine.urnOf("cp-a")];
            assert.match(await refusalOf(scene, () => engine.up(forced, { replace })), /the program only replaces it/);

            scene.sim.getHost("c2").failingScripts.set("install-service", "no space left on device");
            const blankHost = programOf(scene, { controllers: ["c2"], plane: RESET });
            assert.match(await refusalOf(scene, () => engine.up(blankHost, CONTINUE)), /it stays in the cluster/);
            assert.deepEqual(installed(scene), ["c1"]);
        });

        it("survives the delete-first replacement of its only machine, which precedes the node's check @long", async () => {
            const scene = await start([], BALANCED);
            const onImage = (image: string) => {
                const machine: MakeMachine = (name, options) => ({ triggers: [new Disk(name, image, options).id] });
                return { controllers: ["c1"], plane: { ...RESET, strategy: "in-place", machine } } as const;
            };
            await adopt(scene, onImage("old"));
            const program = programOf(scene, onImage("new"));
            assert.match(await refusalOf(scene, () => scene.engine.preview(program)), /erases the only controller/);
            assert.match(await refusalOf(scene, () => scene.engine.up(program)), /the program only replaces it/);
            assert.deepEqual(await scene.engine.preview(programOf(scene, onImage("old"))), { same: 4 });
            assert.deepEqual(installed(scene), ["c1"]);
        });

        it("survives an empty host list that names its own controllers, but can hand over to others @long", async () => {
            const scene = await start(["c2", "c3"], BALANCED);
            const { sim, engine } = scene;
            await adopt(scene, { controllers: ["c1", "c2"], plane: RESET });
            const empty = (names: string[], more = {}) =>
                programOf(scene, {
                    controllers: [],
                    plane: { cluster: { controllers: names.map((name) => sim.getHost(name).address), ...more } },
                });
            assert.match(
                await refusalOf(scene, () => engine.up(empty(["c1", "c2"]), CONTINUE)),
                /is empty, and removing .* would destroy/,
            );
            sim.addJoinedNode("c3", "controller+worker", BALANCED.config);
            assert.match(
                await refusalOf(scene, () => engine.up(empty(["c3"], { minControllers: 2 }))),
                /would leave 1 controller/,
            );
            assert.deepEqual(sim.memberNames(), THREE);
            await engine.up(empty(["c3"]));
            assert.deepEqual(sim.memberNames(), ["c3"]);
        });

        it("keeps an explicit minControllers while every controller is reinstalled, and ignores it in destroy @long", async () => {
            const scene = await start(["c2", "c3"], BALANCED);
            const plane = { ...RESET, triggers: [1], cluster: { minControllers: 2 } };
            await adopt(scene, { controllers: THREE, plane });
            const voters = watchVoters(scene);
            await scene.engine.up(programOf(scene, { controllers: THREE, plane: { ...plane, triggers: [2] } }));
            assert.deepEqual(voters, [2, 3, 2, 3, 2, 3]);

            const strict = { ...RESET, triggers: [2], cluster: { minControllers: 3 } };
            const shorter = programOf(scene, { controllers: ["c1", "c2"], plane: strict });
            assert.match(
                await refusalOf(scene, () => scene.engine.up(shorter)),
                /cannot be removed: 2 controllers would be left/,
            );
            await scene.engine.destroy();
            assert.deepEqual(installed(scene), []);
        });

        it("finishes replacing its only controller after the successor's first join failed @long", async () => {
            const scene = await start(["c2"], BALANCED);
            await adopt(scene, { controllers: { a: "c1" }, plane: RESET });
            const { failingScripts: failing } = scene.sim.getHost("c2");
            failing.set("install-service", "no space left on device");
            const up = () => scene.engine.up(programOf(scene, { controllers: { a: "c2" }, plane: RESET }), CONTINUE);
            for (const run of ["create", "update"])
                assert.match(await refusalOf(scene, up), /it stays in the cluster/, run);
            failing.clear();
            await up();
            assert.deepEqual(scene.sim.memberNames(), ["c2"]);
        });
    },
    DESTROYED,
);

function twoClusters(scene: EndToEndScene, planes: readonly string[], pool?: { of: string; triggers?: string[] }) {
    return () => {
        const shared = sharedInputs(scene);
        for (const name of planes) {
            const hosts = hostsOf(scene, [name === "blue" ? "c1" : "c2"]);
            const { cluster } = new MkeControlPlane(name, { ...shared, ...RESET, hosts });
            if (pool?.of === name)
                new MkeWorkerPool("worker", {
                    ...shared,
                    cluster,
                    hosts: hostsOf(scene, ["w1"]),
                    triggers: pool.triggers ?? [],
                });
        }
        return Promise.resolve();
    };
}

describeEngine(
    "two clusters in one stack",
    (start) => {
        it("refuse a pool's new cluster, move it with the advised edit, and end one when its declaration goes @long", async () => {
            const scene = await start(["c2", "w1"], BALANCED);
            const { sim, engine } = scene;
            sim.addJoinedNode("w1", "worker");
            sim.bootstrapController("c2");
            await engine.up(twoClusters(scene, ["blue", "green"], { of: "blue" }));

            const moved = twoClusters(scene, ["blue", "green"], { of: "green" });
            assert.match(
                await refusalOf(scene, () => engine.preview(moved)),
                /an update cannot move it[^]* change `triggers`[^]*first add only those[^]*#other-cluster/,
            );
            await engine.up(twoClusters(scene, ["blue", "green"], { of: "blue", triggers: ["blue"] }));
            const advised = { of: "green", triggers: ["green"] };
            await engine.up(twoClusters(scene, ["blue", "green"], advised));
            assert.deepEqual([nodeNames(scene, 0), nodeNames(scene, 1)], [["c1"], ["c2", "w1"]]);

            const said = await outputOf(scene, () => engine.up(twoClusters(scene, ["green"], advised)));
            assert.match(said, /warning: blue: the whole control plane goes/);
            assert.deepEqual(installed(scene), ["c2", "w1"]);
        });

        it("refuse a pool's new cluster that only the hosts reveal @long", async () => {
            const scene = await start(["c2", "w1"], BALANCED);
            const { sim, engine } = scene;
            const edit = { controllers: ["c1"], workers: ["w1"] };
            await adopt(scene, edit);
            sim.bootstrapController("c2");
            const moved = programOf(scene, {
                ...edit,
                pool: { cluster: { controllers: [sim.getHost("c2").address] } },
            });
            assert.match(await refusalOf(scene, () => engine.up(moved)), /an update cannot move it/);
            assert.deepEqual(await engine.preview(programOf(scene, edit)), { same: 5 });
        });
    },
    new RegExp(`2 clusters|${DESTROYED.source}`),
);
