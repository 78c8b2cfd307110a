import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, it } from "mocha";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode } from "pulumi-mke";
import { RESOURCES, type SimHost } from "../../world/sim";
import { killProcess } from "../../world/support/engine-processes";
import { Cloud, Machine } from "../../world/support/machines";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, watchVoters, writesIn } from "../e2e/scene";

const BALANCER = "10.77.9.9";
const THROUGH_BALANCER = { spec: { api: { externalAddress: BALANCER } } };
const NAMES = ["one", "two", "three"] as const;

describeEngine("replacing the machines of all controllers in one up", (start) => {
    let cloud: Cloud;

    afterEach(() => cloud.close());

    const startInCloud = async (scene: EndToEndScene, onMade?: (scene: EndToEndScene) => void): Promise<void> => {
        cloud = await Cloud.start(scene.sim, "c1", () => onMade?.(scene));
    };

    it("goes from three to six and back to three, and loses no worker behind an external address", async () => {
        // What a fresh Node does by itself would look like a worker that was lost.
        const scene = await start(["w1"], { config: THROUGH_BALANCER, flapNewNodes: false });
        const { sim, engine } = scene;
        await startInCloud(scene, balanceAll);
        balanceAll(scene);
        await engine.up(program(scene, cloud, "old"));
        const before = scene.sim.memberNames();
        assert.equal(before.length, 3);
        const voters = watchVoters(scene);
        const began = sim.events.length;
        await engine.up(program(scene, cloud, "new"));
        assert.deepEqual(voters, [4, 5, 6, 5, 4, 3]);
        assert.deepEqual(
            scene.sim.memberNames().filter((name) => before.includes(name)),
            [],
        );
        assert.deepEqual(cloud.ended.map(({ name }) => name).sort(), before);
        assert.deepEqual(
            cloud.ended.flatMap(({ left }) => left),
            [],
        );
        const ofWorker = sim.events
            .slice(began)
            .filter(({ kind, detail }) => kind === "node" && detail.startsWith("w1 "));
        assert.deepEqual(ofWorker, []);
        assert.deepEqual((await engine.up(program(scene, cloud, "new"))).changes, { same: 8 });
    });

    for (const isWorkerFirst of [false, true]) {
        const order = isWorkerFirst ? "before" : "beside";
        it(`redirects a worker without an external address, whose update runs ${order} the joins @long`, async () => {
            const scene = await start(["w1"]);
            const { sim, engine } = scene;
            await startInCloud(scene);
            await engine.up(program(scene, cloud, "old"));
            const before = sim.memberNames();
            assert.ok(before.includes(helperOf(scene, "w1").name));
            await engine.up(program(scene, cloud, "new", {}, { isWorkerFirst }));
            assert.equal(sim.members().length, 3);
            assert.deepEqual(cloud.ended.map(({ name }) => name).sort(), before);
            assert.ok(sim.memberNames().includes(helperOf(scene, "w1").name));
        });
    }

    describe("after a failed join, and a targeted run that skips the nodes", () => {
        const REFUSAL = /Pulumi would delete its old machine "machine-\w+" without waiting for the node/;
        const FAILING = { hooks: { beforeAdd: ["exit 1"] } };

        /** The new machines exist. The old ones await their deletion, and are the only members. */
        const halfReplaced = async (): Promise<{ scene: EndToEndScene; before: string[] }> => {
            const scene = await start(["w1"], { config: THROUGH_BALANCER, flapNewNodes: false });
            await startInCloud(scene, balanceAll);
            balanceAll(scene);
            await scene.engine.up(program(scene, cloud, "old"));
            const before = scene.sim.memberNames();
            await assert.rejects(scene.engine.up(program(scene, cloud, "new", FAILING)), /beforeAdd/);
            await scene.engine.up(program(scene, cloud, "new"), { target: ["**::w1"] });
            assert.deepEqual([scene.sim.memberNames(), cloud.ended], [before, []]);
            return { scene, before };
        };

        const advisedExclusions = ({ engine }: EndToEndScene): string[] => {
            const [advice = ""] = /pulumi up --exclude .*/.exec(engine.output.join("")) ?? [];
            return [...advice.matchAll(/--exclude '?([^\s']+)/g)].map(([, urn = ""]) => urn);
        };

        const assertReplaced = ({ sim }: EndToEndScene, before: string[], machines: number): void => {
            assert.equal(sim.memberNames().filter((name) => !before.includes(name)).length, 3);
            assert.equal(sim.members().length, 3);
            assert.equal(cloud.ended.length, machines);
            assert.deepEqual(
                cloud.ended.flatMap(({ left }) => left),
                [],
            );
        };

        it("keeps the old machines until their nodes have left, if its advice is followed", async () => {
            const { scene, before } = await halfReplaced();
            const { sim, engine } = scene;
            const since = sim.events.length;
            await assert.rejects(engine.up(program(scene, cloud, "new")), REFUSAL);
            await assert.rejects(engine.preview(program(scene, cloud, "new")), REFUSAL);
            assert.deepEqual([writesIn(sim, since), cloud.ended], [[], []]);
            await engine.up(program(scene, cloud, "new"), { exclude: advisedExclusions(scene) });
            await engine.up(program(scene, cloud, "new"));
            assertReplaced(scene, before, 3);
        });

        it("still keeps them if the advised run is killed before the old nodes have left @long", async () => {
            const { scene, before } = await halfReplaced();
            const { sim, engine } = scene;
            await assert.rejects(engine.preview(program(scene, cloud, "new")), REFUSAL);
            const exclude = advisedExclusions(scene);
            engine.output.length = 0;
            const run = engine.up(program(scene, cloud, "new"), { exclude });
            const joins = () => new Set(engine.output.join("").match(/Node \w+ created replacement/g)).size;
            while (joins() < 3) await Promise.race([run, sleep(10)]);
            engine.processes().forEach(killProcess);
            await assert.rejects(run);
            await engine.cancel();
            assert.ok(sim.members().length > 3);
            await assert.rejects(engine.up(program(scene, cloud, "new")), REFUSAL);
            await engine.up(program(scene, cloud, "new"), { exclude });
            await engine.up(program(scene, cloud, "new"));
            assertReplaced(scene, before, 3);
        });

        for (const [dropped, ended] of [
            ["node", 3],
            ["node and machine", 4],
        ] as const) {
            it(`keeps the old machine of a dropped ${dropped} until the node has left @long`, async () => {
                const { scene, before } = await halfReplaced();
                const { sim, engine } = scene;
                // The other two are replaced first, so that only the dropped node can cause the refusal.
                await engine.up(program(scene, cloud, "new"), { target: ["**::one", "**::two"] });
                const edited = program(scene, cloud, "new", {}, { droppedThird: dropped });
                const members = sim.memberNames();
                await assert.rejects(engine.preview(edited), REFUSAL);
                await assert.rejects(engine.up(edited), REFUSAL);
                assert.deepEqual([sim.memberNames(), cloud.ended], [members, []]);
                await engine.up(edited, { exclude: advisedExclusions(scene) });
                await engine.up(edited);
                assert.deepEqual([sim.members().length, cloud.ended.length], [2, ended]);
                assert.deepEqual(
                    [
                        sim.memberNames().filter((name) => before.includes(name)),
                        cloud.ended.flatMap(({ left }) => left),
                    ],
                    [[], []],
                );
            });
        }

        it("lets one up revert the image @long", async () => {
            const { scene, before } = await halfReplaced();
            await scene.engine.preview(program(scene, cloud, "old"));
            await scene.engine.up(program(scene, cloud, "old"));
            assertReplaced(scene, before, 6);
        });
    });
});

/** The controller that a worker joined through: the first of the program's that was one by then, on whichever machine it is. */
function helperOf({ sim }: EndToEndScene, worker: string): SimHost {
    const server = sim.cluster.store.get(RESOURCES.nodes, worker)?.metadata.annotations?.["pulumi-mke/api-server"];
    const helper = sim.hosts.find(({ address }) => server === `https://${address}:6443`);
    return helper ?? assert.fail(`${worker} depends on ${server}`);
}

/** Hosts and controllers come from the machines and from nowhere else. */
function program(
    { sim }: EndToEndScene,
    cloud: Cloud,
    image: string,
    more: Partial<MkeControllerNodeArgs> = {},
    { droppedThird, isWorkerFirst }: { droppedThird?: "node" | "node and machine"; isWorkerFirst?: boolean } = {},
): () => Promise<void> {
    return () => {
        const connection = sim.connectionArgs("c1");
        const names = NAMES.slice(0, droppedThird === "node and machine" ? 2 : 3);
        const declared = names.map((name) => new Machine(`machine-${name}`, { cloud: cloud.url, image }));
        const machines = declared.slice(0, droppedThird === undefined ? 3 : 2);
        const cluster = { controllers: machines.map(({ address }) => ({ host: address, connection })) };
        const args = { connection, cluster, preflight: { os: false, minDiskMiB: false as const } };
        const worker = new MkeWorkerNode("w1", { ...args, host: sim.getHost("w1").address }, { dependsOn: machines });
        const options = { dependsOn: isWorkerFirst === true ? [worker] : [] };
        machines.forEach(({ address }, index) => {
            new MkeControllerNode(NAMES[index] ?? "", { ...args, ...more, host: address }, options);
        });
        return Promise.resolve();
    };
}

function balanceAll({ sim }: EndToEndScene): void {
    sim.addLoadBalancer(
        BALANCER,
        sim.hosts.map(({ name }) => name),
    );
}
