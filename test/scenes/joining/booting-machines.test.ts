import assert from "node:assert/strict";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { connectionVia } from "../../world/engine/setup";
import { describeScenes } from "../../world/engine/describe-scenes";
import { parseKey, SshServer } from "../../world/sim/servers/ssh-server";
import { newSshKey } from "../../world/support/ssh-key";

const POOL = { machine: () => ({ triggers: ["i-1"] }), timeouts: { connect: 600 } };

function bootSlowly({ sim }: Scene, name: string, seconds = 400): void {
    sim.getHost(name).powerOff();
    sim.world.clock.after(seconds, () => sim.getHost(name).powerOn());
}

/** SSH responds at once, but accepts the program's key only after that many seconds. Lists the refused logins. */
function installKeyAfter({ sim }: Scene, name: string, seconds: number): number[] {
    const refusedAt: number[] = [];
    const host = sim.getHost(name);
    const listener = host.listener.bind(host);
    const readyAt = sim.now + seconds;
    const withoutKey = new SshServer(host, parseKey(newSshKey()));
    host.listener = (port, ...rest) => {
        if (port !== 22 || sim.now >= readyAt) return listener(port, ...rest);
        return (socket) => {
            refusedAt.push(sim.now);
            withoutKey.accept(socket);
        };
    };
    return refusedAt;
}

/** Runs a command that must fail, and returns its errors and its duration. */
async function timeFailure({ sim }: Scene, command: () => Promise<string>): Promise<[string, number]> {
    const startedAt = sim.now;
    const errors = await command();
    assert.notEqual(errors, "");
    return [errors, sim.now - startedAt];
}

const PLAIN: SceneStart = {
    plain: true,
    cp: "c1 c2 c3",
    pools: { pool: "w1" },
    balancer: "nlb",
    all: { timeouts: {} },
};
const NEW_WORKER = { pools: { pool: "w1 w2" } };

describeScenes("a machine that is still booting", __filename, [
    {
        title: "replaces plain resources that the program has dropped, and the log names the wait",
        start: PLAIN,
        async play(scene) {
            for (const name of ["c4", "c5", "w2"]) bootSlowly(scene, name, 200);
            installKeyAfter(scene, "c6", 200);
            await scene.up({ cp: "c4 c5 c6", pools: { pool: "w2" } });
            assert.deepEqual([...scene.erased].sort(), ["c1", "c2", "c3", "w1"]);
            assert.match(scene.log.join("\n"), /c4: waiting up to 300 s \(`timeouts.connect`\) for \S+ to boot/);
            assert.equal(objectOrEmpty(scene.stack.state.get("c4")?.outs["connection"])["dialErrorLimit"], 10);
        },
    },
    {
        title: "fails at timeouts.connect, and joins once that is raised",
        start: PLAIN,
        async play(scene) {
            bootSlowly(scene, "w2", 700);
            const [errors, seconds] = await timeFailure(scene, () => scene.tryUp(NEW_WORKER));
            assert.match(errors, /timeouts\.connect/);
            assert.ok(seconds > 280 && seconds < 320, `${seconds} s`);
            await scene.up({ ...NEW_WORKER, all: { timeouts: { connect: 600 } } });
        },
    },
    {
        title: "sees few logins with a wrong key, and is still found if the key arrives just before the timeout",
        start: PLAIN,
        async play(scene) {
            const refusedAt = installKeyAfter(scene, "w2", 590);
            assert.match(await scene.tryUp(NEW_WORKER), /authentication failed/);
            assert.equal(refusedAt.length, 8);
            await scene.wait(10);
            await scene.up(NEW_WORKER);
        },
    },
    {
        title: "is not awaited after Ctrl-C",
        start: PLAIN,
        async play(scene) {
            bootSlowly(scene, "w2");
            scene.sim.world.clock.after(30, () => scene.cancel());
            const [errors, seconds] = await timeFailure(scene, () => scene.tryUp(NEW_WORKER));
            assert.match(errors, /cancelled/);
            assert.ok(seconds < 40, `${seconds} s`);
        },
    },
    {
        title: "is not awaited by a preview, an adoption or a password",
        start: PLAIN,
        async play(scene) {
            installKeyAfter(scene, "w2", 1000);
            const connection = { ...connectionVia(scene.sim, scene.stack.bastion), password: "word" };
            for (const command of [
                async () => (await scene.preview(NEW_WORKER)) + scene.log.join("\n"),
                () => scene.tryUp({ ...NEW_WORKER, per: { w2: { adopt: "required" } } }),
                () => scene.tryUp({ ...NEW_WORKER, per: { w2: { connection } } }),
            ]) {
                const [errors, seconds] = await timeFailure(scene, command);
                assert.match(errors, /authentication/i);
                assert.ok(seconds < 20, `${seconds} s`);
            }
        },
    },
    {
        title: "from the machine callback has until timeouts.connect to boot, and its state keeps the default limit",
        start: { cp: "c1" },
        async play(scene) {
            const edit = { pools: { pool: "w1" }, args: { pool: POOL } };
            bootSlowly(scene, "w1");
            await scene.up(edit);
            assert.equal(objectOrEmpty(scene.stack.state.get("pool-n1")?.outs["connection"])["dialErrorLimit"], 10);
            await scene.refresh();
            await scene.up(edit);
            assert.deepEqual(scene.outcomes, []);
        },
    },
    {
        title: "from the machine callback keeps an explicit dialErrorLimit",
        start: { cp: "c1" },
        async play(scene) {
            const connection = { ...connectionVia(scene.sim, scene.stack.bastion), dialErrorLimit: 10 };
            bootSlowly(scene, "w1");
            const errors = await scene.tryUp({ pools: { pool: "w1" }, args: { pool: { ...POOL, connection } } });
            assert.match(errors, /dialErrorLimit/);
        },
    },
]);
