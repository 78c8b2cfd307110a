/** Changes running nodes by hand, and tests what `pulumi refresh` reports and what `pulumi up` repairs. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { V1 } from "./default-cluster";
import { ADD_GHOST, type Change, FILE, FURTHER, GHOST, OTHER_BINARY, REPAIRED } from "./drift-changes";
import { k0sInvocationIds } from "./inspect";
import { describeOnOwnLab, type DesiredNodes, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, c3, type Machine, runOn, w1, w2, WORKER_FLAGS } from "./machines";
import { joinManually } from "./manual-join";

const CLUSTER = { controllers: [c1, c2, c3], workers: [w1, w2] } as const;
const NODES = [...CLUSTER.controllers, ...CLUSTER.workers];
/** The adopted nodes never had these values, which is not drift. */
const PROGRAM: DesiredNodes = {
    ...CLUSTER,
    controllerInputs: {
        ...V1,
        k0sConfig: { spec: { api: { extraArgs: { "audit-log-maxage": "30" } } } },
        environment: { LAB: "here" },
    },
    workerInputs: {
        ...V1,
        installFlags: [...WORKER_FLAGS, "--debug=true"],
        files: { [FILE]: { content: "for the lab" } },
    },
};

describeOnOwnLab("drift on real k0s", { controllers: CLUSTER.controllers }, (lab) => {
    /** Runs the nightly job's refresh, which must fail exactly if there is drift. Returns the drift by node. */
    async function refresh(): Promise<ReadonlyMap<Machine, string>> {
        const status = await lab().pulumi("refresh --skip-preview --expect-no-changes");
        const found = await storedDrift();
        for (const [{ name }, drift] of found) console.log(`lab: drift of ${name}: ${drift}`);
        assert.equal(status !== 0, found.size > 0, `the refresh exited with ${status}`);
        return found;
    }

    async function storedDrift(): Promise<ReadonlyMap<Machine, string>> {
        const found = new Map<Machine, string>();
        for (const node of NODES) {
            const drift = (await lab().engine.outputsOf(node.name))["drift"] as string[];
            if (drift.length > 0) found.set(node, drift.join("; "));
        }
        return found;
    }

    async function changeAndRefresh(changes: readonly Change[]): Promise<void> {
        for (const { on, command } of changes) await runOn(on, command);
        const found = await refresh();
        for (const { title, on, drift = /^$/ } of changes) assert.match(found.get(on) ?? "", drift, title);
    }

    async function up(): Promise<void> {
        assert.equal(await lab().pulumi("up"), 0);
    }

    async function assertClean(): Promise<void> {
        assert.deepEqual([...(await refresh()).values()], []);
    }

    const titleOf = (changes: readonly Change[]): string => changes.map(({ title }) => title).join("; ");

    it("finds no drift on adopted and joined nodes", async () => {
        await bootMachine(w2);
        await joinManually(w1, c1, { k0s: k0sUnderTest().localPath, isWorker: true });
        await lab().saveProgram(PROGRAM);
        await up();
        await assertClean();
    });

    for (const changes of REPAIRED) {
        it(`reports and repairs ${titleOf(changes)}`, async () => {
            await changeAndRefresh(changes);
            for (const { title, on, check } of changes) await assert.rejects(runOn(on, check), /failed/, title);
            await up();
            for (const { on, check } of changes) await runOn(on, check);
            await assertClean();
        });
    }

    it("keeps reporting a binary of another version, and neither starts nor overwrites it", async () => {
        const { on, undo } = OTHER_BINARY;
        const started = await k0sInvocationIds(NODES);
        await changeAndRefresh([OTHER_BINARY]);
        await up();
        assert.deepEqual([...(await refresh()).keys()], [on]);
        assert.deepEqual(await k0sInvocationIds(NODES), started);
        await runOn(on, undo);
        await lab().pulumi("refresh --skip-preview");
    });

    it("reports a voter without a machine, and removes it with the command that the drift names", async () => {
        await runOn(c1, ADD_GHOST);
        const drift = [...(await refresh()).values()].join("; ");
        const [variable] = new RegExp(`PULUMI_MKE_\\w+=${GHOST}`).exec(drift) ?? assert.fail(drift);
        assert.equal((await lab().engine.shell(`${variable} pulumi up --yes >&2`)).status, 0);
        await assertCluster(CLUSTER);
        await assertClean();
    });

    for (const changes of FURTHER) {
        it(`refreshes after ${titleOf(changes)}`, async () => {
            await changeAndRefresh(changes);
            for (const { on, undo } of changes) await runOn(on, undo);
        });
    }

    it("finds no drift after the changes are undone by hand", async () => {
        await lab().pulumi("refresh --skip-preview");
        assert.deepEqual([...(await storedDrift()).values()], []);
        await assertCluster(CLUSTER);
    });
});
