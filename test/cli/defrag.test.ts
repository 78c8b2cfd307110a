import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { CONTROL_PLANE_LEASE } from "../../provider/lock";
import { RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun } from "../world/support/provider";
import { newSshKey } from "../world/support/ssh-key";
import { type Ended, HostsFolder, pulumiMke } from "./command";

const NAMES = ["c1", "c2", "c3"];

describe("pulumi-mke defrag", function () {
    this.timeout("2m");
    let sim: Simulation;
    let folder: HostsFolder;

    const defrag = (): Promise<Ended> => {
        const controllers = NAMES.map((name) => ({
            host: sim.getHost(name).address,
            connection: { dialErrorLimit: 0 },
        }));
        return pulumiMke(["defrag", folder.write(sim, { controllers })]);
    };
    const defragmented = (): unknown[] =>
        sim.events.filter(({ detail }) => detail === "Defragment").map(({ host }) => host);
    const lease = (): unknown => sim.cluster.store.get(RESOURCES.leases, CONTROL_PLANE_LEASE, "kube-system");

    function raiseAlarm(): void {
        sim.cluster.etcd.alarms = sim.cluster.etcd.members.map(({ id }) => ({ memberId: id, alarm: "NOSPACE" }));
    }

    beforeEach(async () => {
        sim = await startSimulation({ speed: 20, flapNewNodes: false });
        folder = new HostsFolder();
        NAMES.forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
        failFast(sim);
        sim.bootstrapController("c1");
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
    });

    afterEach(async () => {
        folder.remove();
        await sim.close();
    });

    it("defragments each member under the lock, the leader last, without compacting", async () => {
        const locked: boolean[] = [];
        sim.onEvent(({ detail }) => {
            if (detail === "Defragment") locked.push(lease() !== undefined);
        });
        const { code, stdout, stderr } = await defrag();
        assert.equal(code, 0, stderr);
        assert.match(stdout, /^MEMBER +BEFORE +AFTER\n(c\d +2.9 MiB +2.9 MiB\n){3}$/);
        assert.deepEqual([locked, defragmented().at(-1), lease()], [[true, true, true], "c1", undefined]);
        assert.ok(!sim.events.some(({ detail }) => detail === "Compact"));
    });

    it("names the helper controller if its k0s stops after the lock is acquired", async () => {
        sim.onEvent(({ detail, host }) => {
            if (detail !== "probe" || host !== "c1" || lease() === undefined) return;
            sim.onEvent(undefined);
            sim.getHost("c1").killK0s();
        });
        const { code, stderr } = await defrag();
        assert.match(stderr, /10\.77\.0\.11: k0s no longer responds/);
        assert.deepEqual([code, defragmented(), lease()], [1, [], undefined]);
    });

    it("logs in to no controller whose host key differs from the stack's, and neither do the other commands", async () => {
        newRun();
        const controllers = ["c2", "c1", "c3"].map((name) => sim.getHost(name).address);
        const cluster = { controllers, connection: sim.connectionArgs("c1") };
        const resources: object[] = [];
        for (const name of ["c1", "c2"]) {
            const { outs } = await checkAndCreate(controller, nodeInputsFor(sim, name, { cluster }));
            resources.push({ urn: name, type: "pulumi-nodejs:dynamic/mke:ControllerNode", outputs: outs });
        }
        const c2 = sim.getHost("c2");
        closeAll();
        c2.hostKey = newSshKey();
        const since = c2.commandLines.length;
        const run = (...args: string[]): Promise<Ended> =>
            pulumiMke(args, JSON.stringify({ deployment: { resources } }));
        assert.match((await run("kubeconfig", "-")).stdout, /client-key-data/);
        assert.match((await run("backup", "-", "--unencrypted", "--to", folder.path)).stdout, /tar\.gz/);
        assert.match((await run("inspect", "-")).stdout, /host key/);
        assert.match((await run("defrag", "-")).stderr, /c2/);
        assert.deepEqual(c2.commandLines.slice(since), []);
    });

    it("refuses if etcd's own volume is full", async () => {
        for (const name of NAMES) sim.getHost(name).volumes.set("/var/lib/k0s/etcd", 1);
        const { code, stderr } = await defrag();
        assert.match(stderr, /free/);
        assert.deepEqual([code, defragmented()], [3, []]);
    });

    it("refuses while a member is down, unless etcd is full", async () => {
        sim.getHost("c3").powerOff();
        const refused = await defrag();
        assert.match(refused.stderr, /c3 is not healthy/);
        assert.deepEqual([refused.code, defragmented()], [3, []]);

        raiseAlarm();
        const since = sim.events.length;
        const { code, stdout } = await defrag();
        assert.match(stdout, /alarm is cleared[^]*c3 was not reached/);
        assert.deepEqual([code, defragmented(), sim.cluster.etcd.alarms], [1, ["c2", "c1"], []]);
        assert.ok(!sim.events.slice(since).some(({ kind }) => kind === "api-write"));
    });

    it("respects a lock that an operation took before etcd was full", async () => {
        raiseAlarm();
        sim.cluster.store.create(RESOURCES.leases, {
            metadata: {
                name: CONTROL_PLANE_LEASE,
                namespace: "kube-system",
                labels: { "app.kubernetes.io/managed-by": "pulumi-mke" },
            },
            spec: {
                holderIdentity: "org/project/stack/c4/1",
                leaseDurationSeconds: 90_000,
                renewTime: new Date().toISOString(),
            },
        });
        const { code, stderr } = await defrag();
        assert.match(stderr, /org\/project\/stack\/c4 holds the control plane's lock/);
        assert.deepEqual([code, defragmented()], [1, []]);
    });
});
