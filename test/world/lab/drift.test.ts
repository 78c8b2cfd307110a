/** Changes running nodes by hand, and tests what `pulumi refresh` reports and what `pulumi up` repairs. */
import assert from "node:assert/strict";
import { posix } from "node:path";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { ADD_GHOST, BINARY, type Change, FILE, FURTHER, GHOST, REPAIRED, REPORTED } from "./drift-changes";
import { k0sInvocationIds } from "./inspect";
import { describeOnOwnLab, type DesiredNodes, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, c3, type Machine, runOn, w1, w2, WORKER_FLAGS } from "./machines";
import { joinManually } from "./manual-join";

const CLUSTER = { controllers: [c1, c2, c3], workers: [w1, w2] } as const;
const NODES = [...CLUSTER.controllers, ...CLUSTER.workers];
/** The adopted nodes c1 and w1 never had these values. */
const PROGRAM: DesiredNodes = {
    ...CLUSTER,
    controllerInputs: {
        k0sConfig: { spec: { api: { extraArgs: { "audit-log-maxage": "30" } } } },
        environment: { LAB: "here" },
    },
    workerInputs: {
        installFlags: [...WORKER_FLAGS, "--debug=true"],
        files: { [FILE]: { content: "for the lab" } },
    },
};

describeOnOwnLab("drift on real k0s", { controllers: CLUSTER.controllers }, (lab) => {
    /** Runs the nightly job's refresh. Returns its exit status, and the drift of each node that has any. */
    async function refresh(): Promise<{ readonly status: number; readonly found: ReadonlyMap<Machine, string> }> {
        const status = await lab().pulumi("refresh --skip-preview --expect-no-changes");
        console.log(`lab: the refresh exited with ${status}`);
        const found = new Map<Machine, string>();
        for (const node of NODES) {
            const drift = (await lab().engine.outputsOf(node.name))["drift"] as string[];
            if (drift.length > 0) found.set(node, drift.join("; "));
        }
        for (const [{ name }, drift] of found) console.log(`lab: drift of ${name}: ${drift}`);
        return { status, found };
    }

    async function apply(changes: readonly Change[]): Promise<void> {
        for (const { on, command } of changes) await runOn(on, command);
    }

    async function up(): Promise<void> {
        assert.equal(await lab().pulumi("up --skip-preview"), 0);
    }

    async function assertClean(): Promise<void> {
        assert.deepEqual(await refresh(), { status: 0, found: new Map() });
    }

    it("reports the values that adopted nodes never had, and no drift once the advice is followed", async () => {
        await bootMachine(w2);
        await joinManually(w1, c1, { k0s: k0sUnderTest().localPath, isWorker: true });
        await lab().saveProgram(PROGRAM);
        await up();
        const { found } = await refresh();
        for (const node of [c1, w1]) assert.match(found.get(node) ?? "", /keeps its own values/);
        await runOn(w1, `mkdir -p ${posix.dirname(FILE)} && printf 'for the lab' > ${FILE}`);
        await lab().saveProgram({ ...CLUSTER, workerInputs: { ...PROGRAM.workerInputs, installFlags: WORKER_FLAGS } });
        await up();
        await lab().saveProgram(PROGRAM);
        await up();
        await assertClean();
    });

    for (const changes of REPAIRED) {
        it(`reports and repairs ${titleOf(changes)}`, async () => {
            await apply(changes);
            for (const { title, on, check } of changes) await assert.rejects(runOn(on, check), /failed/, title);
            const { status, found } = await refresh();
            assert.deepEqual(misreported(changes, found), []);
            assert.notEqual(status, 0);
            await up();
            for (const { on, check } of changes) await runOn(on, check);
            await assertClean();
        });
    }

    it(`keeps reporting ${titleOf(REPORTED)}, and restarts nothing`, async () => {
        const started = await k0sInvocationIds(NODES);
        await apply(REPORTED);
        assert.deepEqual(misreported(REPORTED, (await refresh()).found), []);
        await up();
        assert.deepEqual(misreported(REPORTED, (await refresh()).found), []);
        assert.deepEqual(await k0sInvocationIds(NODES), started);
        for (const { on, undo } of REPORTED) await runOn(on, undo);
    });

    it("reports a voter without a machine, and removes it with the command that the drift names", async () => {
        await runOn(c1, ADD_GHOST);
        const drift = [...(await refresh()).found.values()].join("; ");
        const [variable] = new RegExp(`PULUMI_MKE_\\w+=${GHOST}`).exec(drift) ?? assert.fail(drift);
        assert.equal((await lab().engine.shell(`${variable} pulumi up --yes >&2`)).status, 0);
        await assertCluster(CLUSTER);
        await assertClean();
    });

    it("joins a worker with the running k0s while every controller's binary is deleted", async () => {
        await lab().saveProgram({ ...PROGRAM, workers: [w1] });
        await up();
        await runOn(w2, `rm -f ${BINARY}`);
        for (const controller of CLUSTER.controllers) await runOn(controller, `cp ${BINARY} /root/k0s && rm ${BINARY}`);
        await lab().saveProgram({ ...PROGRAM, workerInputs: { ...PROGRAM.workerInputs, k0s: {} } });
        await up();
        await runOn(w2, `${BINARY} version`);
        for (const controller of CLUSTER.controllers) await runOn(controller, `mv /root/k0s ${BINARY}`);
        await lab().saveProgram(PROGRAM);
        await up();
        await assertCluster(CLUSTER);
    });

    it("reports further changes, and no drift after they are undone by hand", async () => {
        const wrong: string[] = [];
        for (const changes of FURTHER) {
            await apply(changes);
            wrong.push(...misreported(changes, (await refresh()).found));
            for (const { on, undo } of changes) await runOn(on, undo);
        }
        assert.deepEqual([wrong, [...(await refresh()).found.values()]], [[], []]);
    });
});

/** Returns the titles of the changes whose node has other drift than expected. */
function misreported(changes: readonly Change[], found: ReadonlyMap<Machine, string>): string[] {
    return changes.filter(({ on, drift = /^$/ }) => !drift.test(found.get(on) ?? "")).map(({ title }) => title);
}

function titleOf(changes: readonly Change[]): string {
    return changes.map(({ title }) => title).join("; ");
}
