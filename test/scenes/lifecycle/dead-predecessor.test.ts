/** Tests the replacement of a node whose old machine is unreachable. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { TestCluster } from "../../world/support/test-cluster";
import { controller, newRun } from "../../world/support/provider";
import { replaceNode, type StoredResource } from "../../world/support/replacement";
import { failFast } from "../../world/sim/fail-fast";
import { RESOURCES } from "../../world/sim";
import type { HostOptions } from "../../world/sim/model/host";

const ALLOW_REMOVAL = { onUnreachable: "remove-from-cluster" };

describe("the replacement of an unreachable node", function () {
    this.timeout("5m");
    let world: TestCluster;
    let old: StoredResource;
    let name: string;

    afterEach(() => world.close());

    const connectionInputs = (): RawObject => ({
        connection: { ...world.sim.connectionArgs(name), dialErrorLimit: 0 },
    });

    async function adopt(node: string, overrides: RawObject = {}, successor: Partial<HostOptions> = {}): Promise<void> {
        name = node;
        world = await TestCluster.start(["c2", "c3", "w1"], { speed: 80 });
        failFast(world.sim);
        world.sim.addHost("new", { address: world.sim.getHost("c1").address.replace(/\d+$/, "99"), ...successor });
        old = await world.create(name, { ...connectionInputs(), ...overrides });
        newRun();
    }

    async function powerOff(): Promise<void> {
        world.sim.getHost(name).powerOff();
        await world.sim.runFor(300);
    }

    const replace = (overrides: RawObject = ALLOW_REMOVAL): Promise<StoredResource> =>
        replaceNode(
            old,
            world.inputs(name, { ...connectionInputs(), host: world.sim.getHost("new").address, ...overrides }),
        );

    async function assertRefused(expected: RegExp, overrides?: RawObject): Promise<void> {
        await assert.rejects(replace(overrides), expected);
        assert.deepEqual(world.sim.memberNames().sort(), ["c1", "c2", "c3"]);
    }

    for (const node of ["c3", "w1"]) {
        it(`takes over the host name of dead ${node}, and the later delete keeps the new Node`, async () => {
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

    it("requires the user's permission, and a new host that passes preflight", async () => {
        await adopt("c3");
        await powerOff();
        await assertRefused(/PULUMI_MKE_REMOVE_UNREACHABLE=10\.\d+\.\d+\.13 pulumi up/, {});
        await assertRefused(/pre-flight/, { ...ALLOW_REMOVAL, preflight: { os: false, minCpus: 999 } });
    });

    it("is refused if the backup fails", async () => {
        await adopt("c3");
        await powerOff();
        world.sim.getHost("c1").failingScripts.set("backup", "no space left on device");
        await assertRefused(/no space left/);
    });

    it("honours retainOnDelete, even if the program has dropped it with this change", async () => {
        await adopt("c3", { lifecycle: { retainOnDelete: true } });
        await powerOff();
        await assertRefused(/has the option retainOnDelete/);
    });

    it("does not remove a broken controller that responds to SSH", async () => {
        await adopt("c3");
        world.sim.getHost("c3").stopService();
        await world.sim.runFor(300);
        await assertRefused(/responds to SSH/);
    });

    it("does not remove an unreachable controller that still sends heartbeats", async () => {
        await adopt("c3", { timeouts: { ready: 1 } });
        for (const port of [22, 6443]) world.sim.getHost("c3").addFirewallRule({ port });
        closeAll();
        await assertRefused(/not proven dead: the kubelet of Node c3 renews its Lease/);
    });

    it("does not remove a controller that recovers during the backup", async () => {
        await adopt("c3");
        await powerOff();
        const { sim } = world;
        sim.onEvent(({ kind, detail }) => {
            if (kind !== "program" || detail !== "backup") return;
            sim.onEvent(undefined);
            setImmediate(() => {
                sim.getHost("c3").powerOn();
                sim.advance(120);
            });
        });
        await assertRefused(/proving that the predecessor is dead/);
    });

    it("removes a dead controller before a healthy one that the same run deletes", async () => {
        await adopt("c3", ALLOW_REMOVAL);
        const healthy = await world.create("c2", {
            ...connectionInputs(),
            cluster: { controllers: [world.sim.getHost("c1").address], ...connectionInputs() },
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
        await assert.rejects(world.update(name, old.id, drifted, connectionInputs()), /address of a new machine/);
        const labelled = { ...connectionInputs(), ...ALLOW_REMOVAL, labels: { zone: "a" } };
        await assert.rejects(world.update(name, old.id, drifted, labelled), /address of a new machine/);
        const { onUnreachable, status, drift } = await world.update(name, old.id, drifted, {
            ...connectionInputs(),
            ...ALLOW_REMOVAL,
        });
        assert.deepEqual(
            { onUnreachable, status, drift },
            { ...ALLOW_REMOVAL, status: "unreachable", drift: drifted["drift"] },
        );
    });
});
