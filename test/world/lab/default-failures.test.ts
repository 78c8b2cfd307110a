/** Tests that failed joins and upgrades on a default cluster stop early and report their cause. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, assertK0sVersion, eventually } from "./checks";
import { addMachine, type DefaultCluster, defaultProgram, NODE_BALANCER, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster, timedUp } from "./default-suite";
import { jsonPath, readyNodes } from "./inspect";
import { k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, type Machine, runOn, w1, w2 } from "./machines";

/** A run that is bound to fail must do so within this time. */
const LIMIT_SECONDS = 60;
/** The error if a worker lacks the image of its node-local load balancer (nllb). */
const MISSING_BALANCER = new RegExp(`error: .*pod nllb-w\\d: ErrImageNeverPull: .*${NODE_BALANCER.image}`);

/** Returns values that change if k0s restarts or the Node is cordoned. */
async function stateOf(worker: Machine): Promise<string> {
    const service = await runOn(worker, "systemctl show -p ActiveState -p InvocationID k0sworker");
    return `${service},${await jsonPath(c1, `node ${worker.name}`, "{.spec.unschedulable}")}`;
}

describeOnDefaultCluster("failures on a default cluster", [c1], (lab) => {
    const k0s = k0sUnderTest();
    let cluster: DefaultCluster;

    async function up(step: string, change: Partial<DefaultCluster>): Promise<void> {
        cluster = { ...cluster, ...change };
        await timedUp(lab(), step, cluster);
        await assertCluster(cluster);
    }

    /** Asserts that `up` fails in time with this cause. Returns the workers that it left untouched and Ready. */
    async function workersUntouchedByFailure(change: Partial<DefaultCluster>, cause: RegExp): Promise<Machine[]> {
        const { workers } = cluster;
        const states = () => Promise.all(workers.map(stateOf));
        const before = await states();
        const namesCause = (error: unknown): boolean => cause.test(String(error).replace(/\s+/g, " "));
        const program = defaultProgram({ ...cluster, ...change });
        const seconds = await timed("the failing run", () => assert.rejects(lab().engine.up(program), namesCause));
        const after = await states();
        const untouched = workers.filter((_, index) => after[index] === before[index]);
        for (const { name } of untouched)
            await eventually(30, async () => assert.ok((await readyNodes(c1)).includes(name), `${name} is NotReady`));
        assert.ok(seconds < LIMIT_SECONDS, `the run failed after ${seconds.toFixed(0)} s`);
        return untouched;
    }

    it("bootstraps a controller and a worker", async () => {
        const controlPlane = { backup: { skip: true } };
        await up("the bootstrap", { controllers: [c1], workers: [w1], release: await releaseOf(k0s), controlPlane });
    });

    it("fails the join of a worker whose bundle lacks the balancer's image", async () => {
        await addMachine(w2);
        const { files } = await releaseOf(k0s, NODE_BALANCER.image);
        const hosts = { w1: w1.address, w2: { host: w2.address, files } };
        assert.deepEqual(await workersUntouchedByFailure({ pool: { hosts } }, MISSING_BALANCER), [w1]);
    });

    it("joins the failed worker once its bundle is complete", () => up("the repeated join", { workers: [w1, w2] }));

    it("refuses an upgrade before any restart if a worker's host name has changed", async function () {
        const release = { ...cluster.release, k0s: k0sUpgradeOrSkip(this) };
        await runOn(w2, "hostname other");
        const cause = /error: .*renamed to other, but its Node is w2/;
        assert.deepEqual(await workersUntouchedByFailure({ release }, cause), [w1, w2]);
        await assertK0sVersion([c1], k0s.version);
        await runOn(w2, "hostname w2");
    });

    it("stops an upgrade at the first worker that lacks the new balancer's image", async function () {
        const release = await releaseOf(k0sUpgradeOrSkip(this));
        const oldRelease = cluster.release;
        await up("the controller's upgrade", { release, pool: oldRelease });
        const untouched = await workersUntouchedByFailure({ pool: { files: oldRelease.files } }, MISSING_BALANCER);
        assert.equal(untouched.length, 1);
    });

    it("completes the stopped upgrade once the workers get the new bundle", async function () {
        const { version } = k0sUpgradeOrSkip(this);
        await up("the repeated upgrade", { pool: {} });
        await assertK0sVersion(cluster.workers, version);
    });
});
