import assert from "node:assert/strict";
import { afterEach, it } from "mocha";
import { endNow } from "../support/engine-processes";
import { assertCluster } from "./checks";
import { Clients } from "./client";
import { ClientLogs } from "./client-logs";
import { addMachine, type DefaultCluster, defaultProgram, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster } from "./default-scenes";
import { Firmware } from "./firmware";
import { binaryIn } from "./from-blank";
import { c1, c2, c3, type Machine, machineAt, on, w1 } from "./machines";

const w2 = machineAt("w2", 22);
const [CONTROLLERS, WORKERS] = [[c1, c2, c3] as const, [w1, w2]];
const ALL = [...CONTROLLERS, ...WORKERS];
const LOG = "/etc/maintenance.log";

/** The taint stops a node's own client before the node goes down. */
function round(id: string, reboot: "always" | "if-required") {
    const commands = [`echo ${id} >> ${LOG}`, "touch /run/reboot-required"];
    return {
        maintenance: { id, commands, reboot },
        drain: { evictTaint: "example.com/evict=true:NoExecute" },
    };
}

/** How often each machine has run the commands of a round. */
function runsOf(id: string, machines: readonly Machine[]): Promise<number[]> {
    return Promise.all(machines.map(async (machine) => Number(await on(machine, `grep -cx ${id} ${LOG}`))));
}

describeOnDefaultCluster("a default cluster is patched and rebooted", CONTROLLERS, (lab) => {
    let cluster: DefaultCluster;
    let firmware: Firmware;
    let logs: ClientLogs;
    const watchers: (Firmware | ClientLogs)[] = [];

    async function up(step: string): Promise<void> {
        await timed(step, () => lab().engine.up(defaultProgram(cluster)));
        assert.deepEqual((await lab().engine.outputs())["drift"]?.value, [[], []]);
    }

    async function assertInService(): Promise<void> {
        await assertCluster(cluster);
        assert.doesNotMatch(await on(c1, "k0s kubectl get nodes -o yaml"), /unschedulable|example\.com\/evict/);
        await logs.assertServed();
    }

    // An `after` hook would follow the lab's own, which deletes the machines that are being watched.
    afterEach(async function () {
        const { state, parent } = this.currentTest ?? {};
        if (state !== "failed" && this.currentTest !== parent?.tests.at(-1)) return;
        for (const watcher of watchers) await watcher.stop();
    });

    it("bootstraps three controllers and two workers", async () => {
        const release = await releaseOf(binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set"));
        cluster = { controllers: CONTROLLERS, workers: WORKERS, release };
        await addMachine(w2);
        await up("the bootstrap");
        await Clients.start(c1, WORKERS);
        [firmware, logs] = [new Firmware(ALL), new ClientLogs(WORKERS)];
        watchers.push(firmware, logs);
    });

    for (const id of ["first", "second"]) {
        it(`patches and reboots every node a ${id} time in one up, without a failed request`, async () => {
            cluster = { ...cluster, controlPlane: round(id, "always"), pool: round(id, "if-required") };
            firmware.rebooted.length = 0;
            await up("the maintenance");
            assert.deepEqual([...firmware.rebooted].sort(), ["c1", "c2", "c3", "w1", "w2"]);
            assert.deepEqual(await runsOf(id, ALL), [1, 1, 1, 1, 1]);
            await assertInService();
        });
    }

    it("resumes a run that was killed during a controller's reboot", async () => {
        const { engine } = lab();
        cluster = { ...cluster, controlPlane: round("b", "always") };
        firmware.rebooted.length = 0;
        firmware.whileNextIsDown(() => engine.processes().forEach(endNow));
        await assert.rejects(engine.up(defaultProgram(cluster)), { name: "CommandError" });
        await engine.cancel();
        await up("the resumed maintenance");
        assert.deepEqual([...firmware.rebooted].sort(), ["c1", "c2", "c3"]);
        assert.deepEqual(await runsOf("b", CONTROLLERS), [1, 1, 1]);
        await assertInService();
    });
});
