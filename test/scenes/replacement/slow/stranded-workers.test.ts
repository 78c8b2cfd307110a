/** Plain controllers are replaced in a cluster without a load balancer, so every worker uses c1. */
import assert from "node:assert/strict";
import { output } from "@pulumi/pulumi";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { differences } from "../../../world/engine/convergence";
import { type Matcher, serviceActionOf } from "../../../world/engine/events";
import { leftovers } from "../../../world/engine/leftovers";
import { apiServerOf } from "../../../world/engine/queries";
import type { Scene, SceneStart } from "../../../world/engine/scene";
import { namesIn, type SceneProgram } from "../../../world/engine/scene-program";
import { invariantViolations } from "../../../world/sim/invariants";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";

const START: SceneStart = { plain: true, balancer: "none", cp: "c1 c2 c3", pools: { pool: "w1 w2" } };
const NEW_HOSTS = "c1=c4 c2=c5 c3=c6";
const ONE_AT_A_TIME = { parallel: 1 };

function resourcesIn(hosts: string): { readonly name: string; readonly host: string }[] {
    return hosts.split(" ").map((word) => ({ name: word.replace(/=.*/, ""), host: word.replace(/.*=/, "") }));
}

/** Declares the workers first, so that Pulumi also processes them first. */
function workersFirst(scene: Scene, cp: string, pool: string): Partial<SceneProgram> {
    const addressOf = (name: string): string => scene.sim.getHost(name).address;
    return {
        declare: (shared) => {
            const cluster = { controllers: namesIn(cp).map(addressOf) };
            const argsOf = (host: string) => ({ ...shared, cluster, host: addressOf(host) }) as const;
            return [
                ...resourcesIn(pool).map(({ name, host }) => new MkeWorkerNode(name, argsOf(host))),
                ...resourcesIn(cp).map(
                    ({ name, host }) => new MkeControllerNode(name, { ...argsOf(host), role: "controller+worker" }),
                ),
            ];
        },
    };
}

function stopsWorker(name: string): Matcher {
    return (event) => event.host === name && serviceActionOf(event) === "stop";
}

async function assertConverged(scene: Scene, cp: string, pool: string): Promise<void> {
    const { sim } = scene;
    await scene.wait(60);
    const machines = namesIn(`${cp} ${pool}`);
    assert.deepEqual(
        [...invariantViolations(sim.world), ...differences(sim, machines), ...leftovers(sim, machines)],
        [],
    );
    const servers = namesIn(cp).map((name) => sim.getHost(name).address);
    for (const name of namesIn(pool))
        assert.ok(servers.includes(apiServerOf(sim.getHost(name))), `${name} is stranded`);
    assert.equal(await scene.refresh(), "");
    assert.deepEqual(
        [...scene.stack.state.values()].flatMap(({ outs }) => outs["drift"]),
        [],
    );
}

const EDITS = [
    { what: "new controller hosts", cp: NEW_HOSTS, pool: "w1 w2" },
    { what: "new hosts for all nodes", cp: NEW_HOSTS, pool: "w1=w3 w2=w4" },
    { what: "new names for all nodes", cp: "c4 c5 c6", pool: "w3 w4" },
];

const inOneRun = EDITS.flatMap(({ what, cp, pool }): SceneCase[] => [
    {
        title: `${what} take one run, which restarts no new worker`,
        start: START,
        async play(scene) {
            await scene.up(workersFirst(scene, cp, pool));
            assert.deepEqual(scene.sim.events.filter(stopsWorker("w3")), []);
            await assertConverged(scene, cp, pool);
        },
    },
    {
        title: `${what} take one run with --parallel 1, and so does the way back`,
        start: START,
        async play(scene) {
            await scene.up(workersFirst(scene, cp, pool), ONE_AT_A_TIME);
            await assertConverged(scene, cp, pool);
            await scene.up({}, ONE_AT_A_TIME);
            await assertConverged(scene, "c1 c2 c3", "w1 w2");
        },
    },
]);

const afterInterruption = (["kill", "cancel"] as const).flatMap((interrupt) =>
    [NEW_HOSTS, "c1 c2 c3"].map((cp): SceneCase => ({
        title: `a ${cp === NEW_HOSTS ? "retry finishes" : "revert undoes"} a run after a ${interrupt} in a controller's redirect of a worker`,
        start: START,
        async play(scene) {
            scene.once((event) => event.host === "w1" && serviceActionOf(event) === "start", scene[interrupt]);
            await scene.tryUp(workersFirst(scene, NEW_HOSTS, "w1 w2"), ONE_AT_A_TIME);
            assert.deepEqual(scene.erased, []);
            await scene.wait();
            await scene.up(workersFirst(scene, cp, "w1 w2"), ONE_AT_A_TIME);
            await assertConverged(scene, cp, "w1 w2");
        },
    })),
);

describeScenes("replacing plain controllers without a load balancer", __filename, [
    ...inOneRun,
    ...afterInterruption,
    {
        title: "a new worker waits until Pulumi has passed the new addresses of the controllers, which are outputs",
        start: START,
        async play(scene) {
            const addressOf = (name: string) => output(scene.sim.getHost(name).address);
            await scene.up({
                declare: (inputs) => {
                    const cluster = { controllers: namesIn(NEW_HOSTS).map(addressOf) };
                    const shared = { ...inputs, cluster } as const;
                    // The restart delays the controllers, as their attachments to a load balancer would.
                    const slow = new MkeWorkerNode("w2", { ...shared, host: addressOf("w2"), restartTriggers: [1] });
                    return [
                        slow,
                        new MkeWorkerNode("w1", { ...shared, host: addressOf("w3") }),
                        ...resourcesIn(NEW_HOSTS).map(
                            ({ name, host }) =>
                                new MkeControllerNode(
                                    name,
                                    { ...shared, host: addressOf(host), role: "controller+worker" },
                                    { dependsOn: slow },
                                ),
                        ),
                    ];
                },
            });
            await assertConverged(scene, NEW_HOSTS, "w3 w2");
        },
    },
    {
        title: "a dropped worker is redirected if Pulumi deletes its controller first",
        start: START,
        async play(scene) {
            const [cp, pool] = ["c4 c5 c6", "w3 w4"];
            await scene.up({ cp, pools: { pool } }, ONE_AT_A_TIME);
            assert.ok(scene.erased.indexOf("c1") < scene.erased.indexOf("w1"), scene.erased.join());
            await assertConverged(scene, cp, pool);
        },
    },
    {
        title: "a worker that --target leaves out is not redirected, and its controller stays",
        start: START,
        async play(scene) {
            const edit = { cp: "c1=c4 c2 c3" };
            const errors = await scene.tryUp(edit, { targets: ["c1", "c2", "c3", "w1"] });
            assert.match(errors, /worker w2 reaches the API through.*`--target`/s);
            assert.deepEqual([scene.erased, scene.sim.events.filter(stopsWorker("w2"))], [[], []]);
            await scene.up(edit);
            await assertConverged(scene, edit.cp, "w1 w2");
        },
    },
    {
        title: "a worker whose redirect fails keeps its controller, and the workers after it are left alone",
        start: START,
        async play(scene) {
            const edit = workersFirst(scene, NEW_HOSTS, "w1 w2");
            let broken = "";
            scene.once(
                (event) => stopsWorker("w1")(event) || stopsWorker("w2")(event),
                ({ host = "" }) => scene.sim.getHost((broken = host)).powerOff(),
            );
            assert.notEqual(await scene.tryUp(edit, ONE_AT_A_TIME), "");
            assert.deepEqual(scene.erased, []);
            assert.ok([...scene.stack.replaced.keys()].every(({ outs }) => outs["role"] !== "worker"));
            scene.sim.getHost(broken).powerOn();
            await scene.wait();
            await scene.up(edit, ONE_AT_A_TIME);
            await assertConverged(scene, NEW_HOSTS, "w1 w2");
        },
    },
]);
