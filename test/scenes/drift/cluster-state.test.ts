// @sampled
/** What the drift job says about the cluster as a whole, and that its advice works. */
import assert from "node:assert/strict";
import { MkeWorkerPool } from "pulumi-mke";
import type { UpOptions } from "../../world/engine/command";
import { advisedOverride, describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCordon, serviceActionOf } from "../../world/engine/events";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { storedDrift } from "../../world/engine/settings";
import { TestCa } from "../../world/support/pki";
import type { SimHost } from "../../world/sim/model/host";

const START: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" }, balancer: "nlb" };
const JOB = { previewOnly: true, expectNoChanges: true, env: { PULUMI_MKE_LOG: "quiet" } } as const;
const FAILED = "pulumi: no changes were expected: ";
const HEADLINE = /cluster: serving/;

function printed({ log }: Scene, pattern: RegExp): string[] {
    return log.filter((line) => pattern.test(line));
}

function printedOnce(scene: Scene, pattern: RegExp): string {
    const [line, ...repeats] = printed(scene, pattern);
    assert.deepEqual(repeats, []);
    return line ?? assert.fail(`${pattern.source} is not in:\n${scene.log.join("\n")}`);
}

async function assertJobPasses(scene: Scene): Promise<void> {
    assert.equal(await scene.refresh(JOB), "", scene.log.join("\n"));
    assert.deepEqual(printed(scene, /drift|cluster: serving|none of the controllers/), []);
}

async function assertUndeleted(scene: Scene, names: readonly string[], options: UpOptions = JOB): Promise<void> {
    assert.match(await scene.refresh(options), /no changes were expected/);
    const lines = printed(scene, /drift: /).map((line) => line.replace(/.*drift: /, ""));
    const advice = "awaits its deletion, which `pulumi up` completes unless the program keeps the node";
    assert.deepEqual(
        lines.sort(),
        names.map((name) => `${name} ${advice}`),
    );
}

/** The new controller joins, but the old one stays, because the load balancer has no other target. */
async function stopHalfway(scene: Scene, cp: string): Promise<void> {
    scene.retarget("c3");
    assert.match(await scene.tryUp({ cp }), /leads only to this controller/);
    await scene.wait(600);
}

function etcdLeader({ sim }: Scene): SimHost {
    const { members, leaderId } = sim.cluster.etcd;
    return sim.getHost(members.find(({ id }) => id === leaderId)?.name ?? assert.fail("etcd has no leader"));
}

const HALF_REPLACEMENTS = { replaced: "c1 c2 c3=c4", dropped: "c1 c2 c4" };

const UNDELETED = Object.entries(HALF_REPLACEMENTS).flatMap(([how, cp]): SceneCase[] => [
    {
        title: `fails while a ${how} controller awaits its deletion, and passes after the advised command`,
        start: how === "dropped" ? { ...START, plain: false } : START,
        async play(scene) {
            await stopHalfway(scene, cp);
            await assertUndeleted(scene, ["c3"]);
            assert.match(printedOnce(scene, HEADLINE), /: cluster: serving, with 4 of 4 etcd voters healthy/);
            await assertUndeleted(scene, ["c3"], { expectNoChanges: true });
            scene.retarget("c1 c2 c3 c4");
            await scene.up({ cp });
            assert.deepEqual([scene.erased, scene.sim.members().length], [["c3"], 3]);
            await assertJobPasses(scene);
        },
    },
    {
        title: `passes after up --refresh has finished the removal of a ${how} controller`,
        start: START,
        async play(scene) {
            await stopHalfway(scene, cp);
            assert.equal(await scene.refresh({ ...JOB, targets: ["c1", "w1"] }), "");
            scene.retarget("c1 c2 c3 c4");
            await scene.up({ cp }, { refresh: true });
            assert.deepEqual([scene.erased, scene.sim.members().length], [["c3"], 3]);
            await assertJobPasses(scene);
        },
    },
    {
        title: `passes after a revert has kept a ${how} controller whose pending deletion was stored as drift`,
        start: START,
        async play(scene) {
            await stopHalfway(scene, cp);
            await assertUndeleted(scene, ["c3"], { expectNoChanges: true });
            await scene.up();
            assert.deepEqual([scene.erased, scene.sim.members().length], [["c4"], 3]);
            await assertJobPasses(scene);
        },
    },
]);

/** The machine or k0s of etcd's leader goes down for `seconds`, and the job starts `delay` seconds into that. */
const RESTARTS = [
    { cp: "c1 c2 c3", what: "k0s", seconds: 0, delay: 0 },
    { cp: "c1 c2 c3", what: "k0s", seconds: 15, delay: 3 },
    { cp: "c1 c2 c3", what: "machine", seconds: 20, delay: 1 },
    { cp: "c1 c2", what: "k0s", seconds: 0, delay: 0 },
    { cp: "c1", what: "k0s", seconds: 0, delay: 0 },
].map(({ cp, what, seconds, delay }): SceneCase => ({
    title: `passes if it starts while etcd's leader among ${cp} restarts its ${what} with a pause of ${seconds} s`,
    start: { ...START, cp },
    async play(scene) {
        const leader = etcdLeader(scene);
        if (what === "k0s") leader.stopService();
        else leader.powerOff();
        scene.sim.world.clock.after(seconds, () => (what === "k0s" ? leader.startService() : leader.powerOn()));
        if (delay > 0) await scene.wait(delay);
        await assertJobPasses(scene);
    },
}));

describeScenes("the drift job", __filename, [
    ...UNDELETED,
    {
        title: "names a replaced worker that awaits its deletion, without etcd's health",
        start: START,
        async play(scene) {
            const edit = { pools: { pool: "w1=w3 w2" } };
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            await scene.wait(30);
            assert.match(await scene.tryUp(edit), /data would be lost/);
            await scene.wait(600);
            await assertUndeleted(scene, ["w1"]);
            assert.deepEqual(printed(scene, HEADLINE), []);
        },
    },
    {
        title: "passes after a targeted run has added a removed worker again, and fails once that one is dropped",
        start: { ...START, cp: "c1" },
        async play(scene) {
            await scene.up({ pools: { pool: "w1" } });
            await scene.up({}, { targets: ["w2"] });
            await assertJobPasses(scene);
            await scene.up({ pools: { pool: "w1" } }, { targets: ["w1"] });
            await assertUndeleted(scene, ["w2"]);
        },
    },
    {
        title: "reports no pending deletion while the update that deletes the node is running",
        start: START,
        async play(scene) {
            const isRemoving = new Promise((resolve) => scene.once(isCordon, resolve));
            const per = { w1: { hooks: { beforeStop: ["sleep 60"] } } };
            await scene.up({ per });
            const update = scene.tryUp({ pools: { pool: "w2" }, per });
            await isRemoving;
            const log: string[] = [];
            // A refresh that stores nothing would restore the simulated state from before the update.
            await scene.stack.refresh({ targets: ["w1"], onOutput: (text) => log.push(text) });
            assert.doesNotMatch(log.join(""), /awaits its deletion/);
            assert.equal(await update, "");
        },
    },
    {
        title: "says once that etcd has lost its fault tolerance, and passes after the dead controller is replaced",
        start: START,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            c2.powerOff();
            (scene.sim.getHost("c1").units.installed ?? assert.fail()).enabled = false;
            await scene.wait(600);
            assert.equal(await scene.refresh(JOB), `${FAILED}c1, c2`);
            const [headline = "", advice = "", ...rest] = printedOnce(scene, HEADLINE).split("\n");
            assert.match(headline, /warning: cluster: serving, with 2 of 3 etcd voters healthy; etcd loses quorum if/);
            assert.match(advice, new RegExp(`^Recover or replace ${c2.address}: .*dead-machine`));
            assert.deepEqual([rest, printed(scene, /Recover or replace|To repair/).length], [[], 1]);
            const edit = { cp: "c1 c2=c4 c3" };
            await scene.up(edit, { ...advisedOverride(await scene.preview(edit)), refresh: true });
            await assertJobPasses(scene);
        },
    },
    {
        title: "repeats how to replace a dead machine if a run has only the permission to remove it",
        start: START,
        async play(scene) {
            scene.sim.getHost("c2").powerOff();
            await scene.wait(600);
            const advice = /If the program creates the machine, add `--replace URN`/;
            const error = await scene.tryUp({}, { refresh: true });
            assert.match(error, advice);
            await scene.up({}, advisedOverride(error));
            assert.match(scene.warnings, advice);
            assert.match(await scene.preview({ cp: "c1 c2 c3 c4" }), advice);
        },
    },
    {
        title: "tells a blocked SSH port from a dead controller, and passes once the port is open",
        start: START,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            c2.addFirewallRule({ port: 22 });
            assert.equal(await scene.refresh(JOB), `${FAILED}c2`);
            assert.match(
                printedOnce(scene, HEADLINE),
                /^pulumi-mke: cluster: serving, with 3 of 3 .*\nController c2 still serves, so do not replace it. Check its SSH/,
            );
            c2.clearFirewall();
            await assertJobPasses(scene);
        },
    },
    {
        title: "names the command that starts a stopped controller, and passes after it",
        start: START,
        async play(scene) {
            scene.sim.getHost("c2").stopService();
            assert.equal(await scene.refresh(JOB), `${FAILED}c2`);
            assert.match(
                printedOnce(scene, HEADLINE),
                /with 2 of 3 .*\nTo repair the drift, run `pulumi up --refresh`/,
            );
            await scene.up({}, { refresh: true });
            await assertJobPasses(scene);
        },
    },
    {
        title: "prints a lost quorum once, and passes once a controller is back",
        start: START,
        async play(scene) {
            const hosts = ["c2", "c3"].map((name) => scene.sim.getHost(name));
            for (const host of hosts) host.powerOff();
            await scene.wait(600);
            assert.equal(await scene.refresh({ ...JOB, env: {} }), `${FAILED}c1, c2, c3, w1, w2`);
            assert.match(printedOnce(scene, /etcd has lost quorum/), /warning: [^]*\nBring back at least 1 of/);
            printedOnce(scene, /skipping controller \S+ its etcd has no leader/);
            assert.deepEqual(printed(scene, /retrying for up to/), []);
            hosts[0]?.powerOn();
            await scene.wait();
            assert.equal(await scene.refresh(JOB), `${FAILED}c3`);
            hosts[1]?.powerOn();
            await scene.wait();
            await assertJobPasses(scene);
        },
    },
    {
        title: "fails a day before a controller's certificates expire, until the advised restart has renewed them",
        start: START,
        async play(scene) {
            const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + 86_400_000) };
            const { cert } = await (await TestCa.create()).issue("CN=kubernetes", [], validity);
            const c2 = scene.sim.getHost("c2");
            const path = "/var/lib/k0s/pki/server.crt";
            const renewed = c2.files.read(path) ?? assert.fail();
            c2.files.write(path, cert, 0o640);
            assert.equal(await scene.refresh(JOB), `${FAILED}c2`);
            printedOnce(scene, /c2: warning: not repaired by up: the API server's certificate is valid only until/);

            await scene.up({}, { refresh: true });
            await scene.up({ plane: { labels: { team: "a" } } });
            assert.match(storedDrift(scene).join(), /^c2: .*certificate is valid only until/);
            scene.once(
                (event) => event.host === "c2" && serviceActionOf(event) !== "",
                () => c2.files.write(path, renewed, 0o640),
            );
            await scene.up({ plane: { restartTriggers: ["renew"] } });
            assert.deepEqual(storedDrift(scene), []);
            await assertJobPasses(scene);
        },
    },
    {
        title: "fails at 95% of etcd's quota, which blocks no replacement, until the quota is raised as advised",
        start: START,
        async play(scene) {
            scene.sim.cluster.etcd.dbSize = 1950 * 1024 ** 2;
            assert.equal(await scene.refresh(JOB), `${FAILED}c1, c2, c3`);
            printedOnce(scene, /warning: not repaired by up: etcd's database has reached 95% of its quota/);
            printedOnce(scene, /raise `quota-backend-bytes` in `k0sConfig`/);

            const edit = { cp: "c1 c2 c3=c4", pools: { pool: "w1 w2=w3" } };
            await scene.up(edit, { refresh: true });
            assert.deepEqual(scene.erased.toSorted(), ["c3", "w2"]);
            assert.match(storedDrift(scene).join(), /^c1: .*95% of its quota/);
            const k0sConfig = { spec: { storage: { etcd: { extraArgs: { "quota-backend-bytes": "4294967296" } } } } };
            await scene.up({ ...edit, plane: { k0sConfig } });
            assert.deepEqual(storedDrift(scene), []);
            await assertJobPasses(scene);
        },
    },
    {
        title: "fails during a NOSPACE alarm, which blocks no run without changes, and passes once it is cleared",
        start: START,
        async play(scene) {
            const { etcd } = scene.sim.cluster;
            etcd.alarms = etcd.members.map(({ id }) => ({ memberId: id, alarm: "NOSPACE" }));
            assert.equal(await scene.refresh(JOB), `${FAILED}c1, c2, c3`);
            printedOnce(scene, /warning: not repaired by up: etcd has a NOSPACE alarm/);
            printedOnce(scene, /pulumi-mke defrag/);
            await scene.up({}, { refresh: true });
            etcd.alarms = [];
            await assertJobPasses(scene);
        },
    },
    ...RESTARTS,
    {
        title: "passes during an election in a stack of workers that lists only one controller",
        start: {
            cp: "c1 c2 c3",
            pools: { pool: "w1 w2" },
            declare: (shared, hosts) => {
                const cluster = { controllers: Object.values(hosts("cp")).slice(1, 2) };
                return Object.values(new MkeWorkerPool("pool", { ...shared, cluster, hosts: hosts("pool") }).nodes);
            },
        },
        async play(scene) {
            const leader = etcdLeader(scene);
            leader.stopService();
            leader.startService();
            await assertJobPasses(scene);
        },
    },
]);
