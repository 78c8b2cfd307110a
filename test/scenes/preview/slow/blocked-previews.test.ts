import assert from "node:assert/strict";
import { MkeWorkerPool } from "pulumi-mke";
import { UNKNOWN } from "../../../../provider/model/raw-object";
import type { Scene } from "../../../world/engine/scene";
import { registerProgram, type SceneProgram } from "../../../world/engine/scene-program";
import { connectionVia } from "../../../world/engine/setup";
import { newSshKey } from "../../../world/support/ssh-key";
import { describeScenes } from "../../../world/engine/describe-scenes";

type Edit = Partial<SceneProgram>;
type Options = Parameters<Scene["preview"]>[1];

const PLAIN = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" } } as const;
const COMPONENTS = { cp: "c1 c2 c3", pools: { pool: "w1 w2" } } as const;
const SHRINK = { cp: "c1 c2" };
const blocked = (step: string, cause: string): RegExp => new RegExp(`the ${step} is blocked(?:, .*)?: ${cause}`);

async function powerOff(scene: Scene, ...names: string[]): Promise<void> {
    for (const name of names) scene.sim.getHost(name).powerOff();
    await scene.wait(600);
}

function permit(scene: Scene, name: string): Options {
    return { env: { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost(name).address } };
}

function target(...targets: string[]): Options {
    return { targets, env: { PULUMI_OPTION_TARGET: targets.map((name) => `**::${name}`).join() } };
}

async function assertBothRefuse(scene: Scene, edit: Edit, refusal: RegExp, options?: Options): Promise<void> {
    assert.match(await scene.preview(edit, options), refusal);
    assert.notEqual(await scene.tryUp(edit, options), "");
}

async function assertBothPass(scene: Scene, edit: Edit, options?: Options): Promise<void> {
    assert.equal(await scene.preview(edit, options), "");
    await scene.up(edit, options);
}

/** Previews the edit as if the machine of `resource` did not exist yet. */
async function previewNewMachine({ sim, stack }: Scene, edit: Edit, resource: string): Promise<string> {
    const { program, dependencies } = await registerProgram(sim, stack, { ...PLAIN, ...edit }, "preview");
    const withUnknownHost = new Map(program).set(resource, { ...program.get(resource), host: UNKNOWN });
    const outcomes = await stack.preview(withUnknownHost, { dependencies, onOutput: () => undefined });
    return outcomes.flatMap(({ error }) => error?.message ?? []).join();
}

function changeHostKey(scene: Scene, name: string): void {
    const host = scene.sim.getHost(name);
    host.hostKey = newSshKey();
    scene.sim.world.disconnect(host);
}

describeScenes("a live preview and its update agree", __filename, [
    {
        title: "refuses to remove the controller of a worker that cannot be redirected, because it has no SSH",
        start: { ...PLAIN, balancer: "none" },
        async play(scene) {
            scene.sim.getHost("w2").addFirewallRule({ port: 22 });
            await assertBothPass(scene, { cp: "c1 c2 c3=c4" });
            await assertBothRefuse(scene, { cp: "c1=c5 c2 c3=c4" }, /cannot be pointed at a controller that stays/);
        },
    },
    ...Object.entries({ "plain resources": PLAIN, components: COMPONENTS }).flatMap(([kind, start]) => [
        {
            title: `on a shrink of ${kind} while a worker is dead, unless the run removes that worker`,
            start,
            async play(scene: Scene) {
                await powerOff(scene, "w2");
                await assertBothRefuse(scene, SHRINK, blocked("removal of c3", "Node w2 is NotReady"));
                await assertBothPass(scene, { ...SHRINK, pools: { pool: "w1" } }, permit(scene, "w2"));
            },
        },
        {
            title: `on a shrink and a join of ${kind} while a controller is dead, unless the run replaces it`,
            start,
            async play(scene: Scene) {
                await powerOff(scene, "c2");
                await assertBothRefuse(scene, { cp: "c1 c2 c3 c4" }, blocked("join of c4", "etcd member c2"));
                await assertBothRefuse(scene, SHRINK, blocked("removal of c3", "etcd member c2"));
                await assertBothPass(scene, { cp: "c1 c4 c3" }, permit(scene, "c2"));
            },
        },
    ]),
    {
        title: "on the successor of a dead controller that has left already, while a worker is dead",
        start: PLAIN,
        async play(scene) {
            await powerOff(scene, "c3", "w2");
            const options = permit(scene, "c3");
            await scene.up(SHRINK, options);
            await assertBothRefuse(scene, { cp: "c1 c2 c4" }, blocked("join of c4", "Node w2"));
            await assertBothPass(scene, { cp: "c1 c2 c4" }, options);
        },
    },
    {
        title: "on a shrink whose plain resource has stored a tolerance for the dead worker",
        start: { ...PLAIN, per: { c3: { preflight: { maxNotReadyWorkers: 1 } } } },
        async play(scene) {
            await powerOff(scene, "w2");
            await assertBothPass(scene, SHRINK);
        },
    },
    {
        title: "on a blocked shrink that --target or --exclude skips",
        start: PLAIN,
        async play(scene) {
            await powerOff(scene, "w2");
            assert.match(await scene.preview(SHRINK, target("w2", "c3")), blocked("removal of c3", "Node w2"));
            assert.equal(await scene.preview(SHRINK, target("c1", "w2")), "");
            await assertBothPass(scene, SHRINK, { excludes: ["c3"], env: { PULUMI_OPTION_EXCLUDE: "**::c3" } });
        },
    },
    {
        title: "on a shrink in a run that restarts the stopped worker",
        start: PLAIN,
        async play(scene) {
            scene.sim.getHost("w2").stopService();
            await scene.wait(600);
            await assertBothPass(scene, SHRINK);
        },
    },
    {
        title: "on the replacement of a healthy and a dead worker, while a third one is dead",
        start: { ...COMPONENTS, cp: "c1", pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            await powerOff(scene, "w1", "w3");
            await assertBothPass(scene, { pools: { pool: "w4 w5 w3" } }, permit(scene, "w1"));
        },
    },
    {
        title: "on the join of a machine that does not exist yet",
        start: PLAIN,
        async play(scene) {
            const grow = { pools: { pool: "w1 w2 w3" } };
            assert.equal(await previewNewMachine(scene, grow, "w3"), "");
            await powerOff(scene, "w2");
            assert.match(await previewNewMachine(scene, grow, "w3"), blocked("join of w3", "Node w2 is NotReady"));
            await assertBothRefuse(
                scene,
                { ...grow, all: { drain: { timeout: 77 } } },
                blocked("join of w3", "Node w2"),
            );
        },
    },
    {
        title: "on a join during an etcd alarm",
        start: { ...PLAIN, cp: "c1" },
        async play(scene) {
            scene.sim.cluster.etcd.alarms = [{ memberId: 1n, alarm: "NOSPACE" }];
            await assertBothRefuse(scene, { pools: { pool: "w1 w2 w3" } }, blocked("join of w3", "etcd alarm NOSPACE"));
        },
    },
    {
        title: "on the join of a worker while a controller that the stack does not own is dead",
        start: {
            ...COMPONENTS,
            declare: (shared, hosts) => {
                const cluster = { controllers: Object.values(hosts("cp")) };
                return Object.values(new MkeWorkerPool("pool", { ...shared, cluster, hosts: hosts("pool") }).nodes);
            },
        },
        async play(scene) {
            await powerOff(scene, "c2");
            await assertBothRefuse(scene, { pools: { pool: "w1 w2 w3" } }, blocked("join of w3", "etcd member c2"));
        },
    },
    {
        title: "on the join of a host that lacks its configured host key",
        start: { ...PLAIN, cp: "c1" },
        async play(scene) {
            const connection = {
                ...connectionVia(scene.sim, scene.stack.bastion),
                hostKey: `SHA256:${"A".repeat(43)}`,
            };
            const grow = { pools: { pool: "w1 w2 w3" } };
            await assertBothRefuse(scene, { ...grow, per: { w3: { connection } } }, /host key mismatch/);
            await assertBothRefuse(
                scene,
                { ...grow, per: { w3: { connection, nodeName: "w3" } } },
                /host key mismatch/,
            );
        },
    },
    {
        title: "on the delete of a dead node whose machine was replaced",
        start: { ...PLAIN, cp: "c1" },
        async play(scene) {
            scene.sim.getHost("w2").replaceWithBlankMachine();
            await scene.wait(600);
            await assertBothPass(scene, { pools: { pool: "w1" } });
        },
    },
    {
        title: "on the update, replacement and delete of a node whose host key has changed",
        start: { ...PLAIN, cp: "c1" },
        async play(scene) {
            changeHostKey(scene, "w2");
            const refusal = /would be refused: the host shows a different SSH host key/;
            await assertBothRefuse(scene, { per: { w2: { labels: { tier: "a" } } } }, refusal);
            await assertBothRefuse(scene, { pools: { pool: "w1" } }, refusal);
            await assertBothRefuse(scene, { pools: { pool: "w1 w2=w3" } }, refusal);
        },
    },
]);
