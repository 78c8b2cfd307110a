/** Tests rolling maintenance and reboots of a default cluster under client traffic. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { Clients } from "./client";
import { ClientLogs } from "./client-logs";
import { addMachine, type DefaultCluster, defaultProgram, releaseOf } from "./default-cluster";
import { backgroundTasksOfSuite, describeOnDefaultCluster, upWithoutDrift } from "./default-suite";
import { kubectl } from "./inspect";
import { k0sUnderTest } from "./lab";
import { c1, c2, c3, type Machine, runOn, w1, w2 } from "./machines";
import { RebootEmulator } from "./reboot-emulator";

const CONTROLLERS = [c1, c2, c3] as const;
const WORKERS = [w1, w2];
const ALL = [...CONTROLLERS, ...WORKERS];
const LOG = "/etc/maintenance.log";

/**
 * Returns the inputs of one maintenance round. A drain does not evict DaemonSet pods, so the taint stops the node's
 * client pod, whose requests would otherwise fail during the reboot.
 */
function maintenanceRound(id: string, reboot: "always" | "if-required") {
    const commands = [`echo ${id} >> ${LOG}`, "touch /run/reboot-required"];
    return {
        maintenance: { id, commands, reboot },
        drain: { evictTaint: "example.com/evict=true:NoExecute" },
    };
}

/** Returns how often each machine has run the commands of a round. */
function runCounts(id: string, machines: readonly Machine[]): Promise<number[]> {
    return Promise.all(machines.map(async (machine) => Number(await runOn(machine, `grep -cx ${id} ${LOG}`))));
}

describeOnDefaultCluster("rolling maintenance of a default cluster", CONTROLLERS, (lab) => {
    let cluster: DefaultCluster;
    let reboots: RebootEmulator;
    let logs: ClientLogs;
    const backgroundTasks = backgroundTasksOfSuite();
    const up = (step: string): Promise<void> => upWithoutDrift(lab(), step, cluster);

    async function assertInService(): Promise<void> {
        await assertCluster(cluster);
        assert.doesNotMatch(await kubectl(c1, "get nodes -o yaml"), /unschedulable|example\.com\/evict/);
        await logs.assertServed();
    }

    it("bootstraps three controllers and two workers", async () => {
        const release = await releaseOf(k0sUnderTest());
        cluster = { controllers: CONTROLLERS, workers: WORKERS, release };
        await addMachine(w2);
        await up("the bootstrap");
        await Clients.start(c1, WORKERS);
        reboots = new RebootEmulator(ALL);
        logs = new ClientLogs(WORKERS);
        backgroundTasks.push(reboots, logs);
    });

    for (const id of ["first", "second"]) {
        it(`patches and reboots every node a ${id} time in one up, without a failed request`, async () => {
            cluster = {
                ...cluster,
                controlPlane: maintenanceRound(id, "always"),
                pool: maintenanceRound(id, "if-required"),
            };
            reboots.rebooted.length = 0;
            await up("the maintenance");
            assert.deepEqual([...reboots.rebooted].sort(), ["c1", "c2", "c3", "w1", "w2"]);
            assert.deepEqual(await runCounts(id, ALL), [1, 1, 1, 1, 1]);
            await assertInService();
        });
    }

    it("resumes a run that was killed during a controller's reboot", async () => {
        const { engine } = lab();
        cluster = { ...cluster, controlPlane: maintenanceRound("b", "always") };
        reboots.rebooted.length = 0;
        reboots.onNextShutdown = () => lab().killRun();
        await assert.rejects(engine.up(defaultProgram(cluster)), { name: "CommandError" });
        await engine.cancel();
        await up("the resumed maintenance");
        assert.deepEqual([...reboots.rebooted].sort(), ["c1", "c2", "c3"]);
        assert.deepEqual(await runCounts("b", CONTROLLERS), [1, 1, 1]);
        await assertInService();
    });
});
