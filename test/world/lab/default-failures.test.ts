import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, hostState } from "./checks";
import {
    addMachine,
    type DefaultCluster,
    defaultProgram,
    describeOnDefaultCluster,
    releaseOf,
    timed,
} from "./default-cluster";
import { binaryIn } from "./from-blank";
import { readySince } from "./inspect";
import { c1, type Machine, machineAt, on, w1, WORKER_FLAGS } from "./machines";

const w2 = machineAt("w2", 22);
const w3 = machineAt("w3", 23);
const LIMIT_SECONDS = 60;
const MISSING_IMAGE = /error: .*(ErrImageNeverPull.*traefik|traefik.*is not present)/;

describeOnDefaultCluster("a failure on a default cluster names its cause", [c1], (lab) => {
    const k0s = binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set");
    let cluster: DefaultCluster;

    async function up(step: string): Promise<void> {
        await timed(step, () => lab().engine.up(defaultProgram(cluster)));
        await assertCluster(cluster);
    }

    /** Asserts that `up` fails in time with this cause, and leaves these workers as they are. */
    async function assertFails(change: Partial<DefaultCluster>, cause: RegExp, untouched: Machine[]): Promise<void> {
        const stateOf = async (worker: Machine): Promise<string[]> => [
            await hostState(worker),
            await readySince(c1, worker.name),
        ];
        const before = await Promise.all(untouched.map(stateOf));
        const namesCause = (error: unknown): boolean => cause.test(String(error).replace(/\s+/g, " "));
        const program = defaultProgram({ ...cluster, ...change });
        const seconds = await timed("the failing run", () => assert.rejects(lab().engine.up(program), namesCause));
        assert.deepEqual(await Promise.all(untouched.map(stateOf)), before);
        assert.ok(seconds < LIMIT_SECONDS, `the run failed after ${seconds.toFixed(0)} s`);
    }

    it("bootstraps a controller and two workers", async () => {
        cluster = { controllers: [c1], workers: [w1, w2], release: await releaseOf(k0s) };
        await addMachine(w2);
        await up("the bootstrap");
    });

    it("fails the join of a worker whose bundle lacks the balancer's image", async () => {
        await addMachine(w3);
        const { files } = await releaseOf(k0s, "traefik");
        const hosts = { w1: w1.address, w2: w2.address, w3: { host: w3.address, files } };
        await assertFails({ pool: { hosts } }, MISSING_IMAGE, [w1, w2]);
    });

    it("joins that worker once the bundle is complete", async () => {
        cluster = { ...cluster, workers: [w1, w2, w3] };
        await up("the repeated join");
    });

    const pool = { installFlags: [...WORKER_FLAGS, "--kubelet-extra-args=--max-pods=100"] };

    it("refuses to restart a worker whose host name has changed", async () => {
        await on(w1, "hostname renamed");
        await assertFails({ pool }, /error: .*\brenamed\b/, [w1, w2, w3]);
    });

    it("restarts all workers once the host name is restored", async () => {
        await on(w1, `hostname ${w1.name}`);
        cluster = { ...cluster, pool };
        await up("the rollout");
        for (const worker of cluster.workers) assert.match(await on(worker, "pgrep -a kubelet"), /--max-pods=100/);
    });
});
