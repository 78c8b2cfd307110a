import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { World } from "../support/interruption";
import { controller, newRun } from "../support/provider";
import { replaceNode, type Stored } from "../support/replacement";
import { failFast } from "./fail-fast";
import { RESOURCES } from "./index";
import type { HostOptions } from "./model/host";

const PERMITTED = { onUnreachable: "remove-from-cluster" };

describe("a successor and its unreachable predecessor", function () {
    this.timeout("5m");
    let world: World;
    let old: Stored;
    let name: string;

    afterEach(() => world.close());

    const login = (): RawObject => ({ connection: { ...world.sim.connectionArgs(name), dialErrorLimit: 0 } });

    async function adopt(node: string, more: RawObject = {}, successor: Partial<HostOptions> = {}): Promise<void> {
        name = node;
        world = await World.start(["c2", "c3", "w1"], 80);
        failFast(world.sim);
        world.sim.host("new", { address: world.sim.find("c1").address.replace(/\d+$/, "99"), ...successor });
        old = await world.create(name, { ...login(), ...more });
        newRun();
    }

    async function powerOff(): Promise<void> {
        world.sim.find(name).powerOff();
        await world.sim.pass(300);
    }

    const replace = (more: RawObject = PERMITTED): Promise<Stored> =>
        replaceNode(old, world.inputs(name, { ...login(), host: world.sim.find("new").address, ...more }));

    async function refused(expected: RegExp, more?: RawObject): Promise<void> {
        await assert.rejects(replace(more), expected);
        assert.deepEqual(world.sim.memberNames().sort(), ["c1", "c2", "c3"]);
    }

    for (const node of ["c3", "w1"]) {
        it(`takes over the host name of dead ${node}, and the later delete leaves its Node alone`, async () => {
            await adopt(node, {}, { hostName: node });
            await powerOff();
            const { outs } = await replace();
            const { store } = world.sim.cluster;
            assert.equal(store.get(RESOURCES.nodes, node)?.metadata.annotations?.["pulumi-mke/token"], outs["token"]);
            assert.equal(store.list(RESOURCES.controlNodes).length, 3);
            assert.ok(store.get(RESOURCES.leases, "k0s-ctrl-c3", "kube-node-lease"));
            world.sim.assertInvariants();
        });
    }

    it("needs the user's permission, and a new host that passes preflight", async () => {
        await adopt("c3");
        await powerOff();
        await refused(/PULUMI_MKE_REMOVE_UNREACHABLE=10\.\d+\.\d+\.13 pulumi up/, {});
        await refused(/pre-flight/, { ...PERMITTED, preflight: { os: false, minCpus: 999 } });
    });

    it("needs a backup", async () => {
        await adopt("c3");
        await powerOff();
        world.sim.find("c1").failing.set("backup", "no space left on device");
        await refused(/no space left/);
    });

    it("honours retainOnDelete, even if the program has dropped it with this change", async () => {
        await adopt("c3", { lifecycle: { retainOnDelete: true } });
        await powerOff();
        await refused(/has the option retainOnDelete/);
    });

    it("does not remove a broken controller that responds to SSH", async () => {
        await adopt("c3");
        world.sim.find("c3").stopService();
        await world.sim.pass(300);
        await refused(/responds to SSH/);
    });

    it("does not remove an unreachable controller that still sends heartbeats", async () => {
        await adopt("c3", { timeouts: { ready: 1 } });
        for (const port of [22, 6443]) world.sim.find("c3").firewall({ port });
        closeAll();
        await refused(/not proven dead: the kubelet of Node c3 renews its Lease/);
    });

    it("does not remove a controller that comes back during the backup", async () => {
        await adopt("c3");
        await powerOff();
        const { sim } = world;
        sim.onEvent(({ kind, what }) => {
            if (kind !== "program" || what !== "backup") return;
            sim.onEvent(undefined);
            setImmediate(() => {
                sim.find("c3").powerOn();
                sim.advance(120);
            });
        });
        await refused(/proving that the predecessor is dead/);
    });

    it("removes a dead controller before a healthy one that the same run deletes", async () => {
        await adopt("c3", PERMITTED);
        const healthy = await world.create("c2", {
            ...login(),
            cluster: { controllers: [world.sim.find("c1").address], ...login() },
        });
        await powerOff();
        const slow = {
            ...old.outs,
            status: "unreachable",
            connection: { ...world.sim.connectionArgs(name), dialErrorLimit: 4 },
        };
        await Promise.all([controller.delete(healthy.id, healthy.outs), controller.delete(old.id, slow)]);
        assert.deepEqual(world.sim.memberNames(), ["c1"]);
    });

    it("stores settings while the host is down and keeps the drift, but refuses a change that needs the host", async () => {
        await adopt("w1");
        await powerOff();
        const drifted = await world.refresh(name, old);
        await assert.rejects(world.update(name, old.id, drifted, login()), /address of a new machine/);
        const labelled = { ...login(), ...PERMITTED, labels: { zone: "a" } };
        await assert.rejects(world.update(name, old.id, drifted, labelled), /address of a new machine/);
        const { onUnreachable, status, drift } = await world.update(name, old.id, drifted, {
            ...login(),
            ...PERMITTED,
        });
        assert.deepEqual(
            { onUnreachable, status, drift },
            { ...PERMITTED, status: "unreachable", drift: drifted["drift"] },
        );
    });
});
