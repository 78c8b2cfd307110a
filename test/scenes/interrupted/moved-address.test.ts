import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { OtherMachineError } from "../../../provider/basics/errors";
import { RESOURCES, type SimHost } from "../../world/sim";
import { startEstablishedNode } from "../../world/sim/cluster-setup";
import { useShortLockRelease, TestCluster } from "../../world/support/test-cluster";
import { READ_ONLY_SCRIPTS } from "../../world/support/read-only-scripts";
import { controller, newRun, worker } from "../../world/support/provider";

const DATA = "/var/lib/k0s/kubelet/pods/0815/volumes/data";

/** An address that leads to the node, and elsewhere once its drain has begun: a name, an elastic IP address, DHCP. */
const ELASTIC = 99;

describe("an address that leads to another machine while an operation runs", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    const others: readonly {
        readonly whose: string;
        readonly make: (other: SimHost) => void;
        /** What the other machine shares with the node's. */
        readonly like?: (other: SimHost, node: SimHost) => void;
        readonly error: RegExp;
    }[] = [
        {
            whose: "another stack's worker of the same cluster",
            make: ({ name }) => world.sim.addJoinedNode(name, "worker"),
            error: /a different machine responded\n {2}when this operation began, the host key was /,
        },
        {
            whose: "a worker of another cluster",
            make: makeForeignWorker,
            error: /a different machine responded\n {2}when this operation began, the host key was /,
        },
        {
            whose: "a worker made from the same image, with its host key",
            make: makeForeignWorker,
            like: (other, node) => (other.hostKey = node.hostKey),
            error: /a different machine is at this address: machine \w+\n {2}this operation was planned for machine \w+/,
        },
        {
            whose: "a copy that has host key and machine id",
            make: makeForeignWorker,
            like: (other, node) => Object.assign(other, { hostKey: node.hostKey, machineId: node.machineId }),
            error: /a different machine is at this address: a machine that no resource owns[^]* the ownership ID /,
        },
    ];
    for (const { whose, make, like, error } of others) {
        it(`leaves ${whose} alone`, async () => {
            world = await TestCluster.start(["w1"]);
            const { sim } = world;
            const made = await world.create("w1", { host: elasticTo("w1"), drain: { timeout: 300 } });
            const other = sim.addHost("w7", { address: addressIn(97) });
            like?.(other, sim.getHost("w1"));
            make(other);
            other.files.write(DATA, "somebody's data");
            const removing = whileDraining("w1", "w7", () => worker.delete(made.id, made.outs));
            await assert.rejects(removing, (thrown: Error) => {
                assert.ok(thrown instanceof OtherMachineError);
                assert.match(thrown.message, error);
                return true;
            });
            assertUntouched(other);
            assert.equal(other.files.text(DATA), "somebody's data");
            sim.assertInvariants(/there are 2 clusters/);
        });
    }

    it("is looked at afresh by the next run, which takes out the node and leaves the machine alone", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const made = await world.create("w1", { host: elasticTo("w1"), drain: { timeout: 300 } });
        makeForeignWorker(sim.addHost("w7", { address: addressIn(97) }));
        await assert.rejects(
            whileDraining("w1", "w7", () => worker.delete(made.id, made.outs)),
            OtherMachineError,
        );
        newRun();
        sim.getHost("w1").powerOff();
        await worker.delete(made.id, made.outs);
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "w1"), undefined);
        assertUntouched(sim.getHost("w7"));
    });

    it("is not touched as the old node when a new machine takes its place, before it joins as one", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const { id, outs } = await world.create("w1");
        sim.getHost("w1").replaceWithBlankMachine({ keepsHostKey: true });
        await world.settle();
        const began = sim.events.length;
        const { status } = await world.update("w1", id, await world.refresh("w1", { id, outs }));
        assert.equal(status, "ready");
        const done = sim.events
            .slice(began)
            .filter(({ kind, host, detail }) => host === "w1" && kind === "program" && !READ_ONLY_SCRIPTS.has(detail));
        assert.deepEqual([done[0]?.detail, done[0]?.values?.["FILE"]], ["write-file", "/etc/pulumi-mke/node.json"]);
    });

    it("leaves another controller alone, and etcd its quorum", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const login = { host: sim.getHost("c1").address, connection: sim.connectionArgs("c1") };
        const made = await world.create("c3", {
            host: elasticTo("c3"),
            cluster: { controllers: [login] },
            backup: { skip: true },
            drain: { timeout: 300 },
        });
        await assert.rejects(
            whileDraining("c3", "c2", () => controller.delete(made.id, made.outs)),
            OtherMachineError,
        );
        assertUntouched(sim.getHost("c2"));
        assert.ok(sim.getHost("c2").files.isDirectory("/var/lib/k0s/etcd"));
        // k0s itself takes its object back, when it sees that its member has gone.
        sim.assertInvariants(/EtcdMember c3 is of no member/);
    });

    function addressIn(last: number): string {
        return world.sim.getHost("c1").address.replace(/\d+$/, String(last));
    }

    function elasticTo(name: string): string {
        world.sim.addLoadBalancer(addressIn(ELASTIC), [name]);
        return addressIn(ELASTIC);
    }

    function makeForeignWorker(other: SimHost): void {
        const { sim } = world;
        sim.addHost("x1", { address: addressIn(96) });
        sim.world.runAtomically(() => {
            const foreign = startEstablishedNode(sim.getHost("x1"), "controller+worker", undefined, {});
            startEstablishedNode(other, "worker", foreign, {});
        });
    }

    /** Runs it; once its drain is held up, the address leads elsewhere and connections to the node end, then the drain goes on. */
    async function whileDraining(name: string, other: string, action: () => Promise<unknown>): Promise<unknown> {
        const { sim } = world;
        sim.addPod(name, { name: "db-0", blocked: true });
        const running = action();
        running.catch(() => undefined);
        await sim.waitUntil("the drain is held up", () =>
            sim.events.some(({ kind, detail }) => kind === "api-write" && detail.includes("eviction")),
        );
        sim.addLoadBalancer(addressIn(ELASTIC), [other]);
        sim.world.disconnect(sim.getHost(name));
        sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.pods, "db-0", "default"));
        return running;
    }

    function assertUntouched({ name, units }: SimHost): void {
        const done = world.sim.events.filter(
            ({ kind, host, detail }) =>
                host === name && (kind === "stream" || (kind === "program" && !READ_ONLY_SCRIPTS.has(detail))),
        );
        assert.deepEqual(done, []);
        assert.equal(units.installed?.active, "active");
    }
});
