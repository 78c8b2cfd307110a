// @sampled
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { fingerprintOf } from "../../../provider/adapters/ssh/host-key";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { RESOURCES, type SimHost } from "../../world/sim";
import { parseKey } from "../../world/sim/servers/ssh-server";
import { READ_ONLY_SCRIPTS } from "../../world/support/read-only-scripts";
import { captureLog, TestCluster } from "../../world/support/test-cluster";

const OTHER_MACHINE = "the host's machine ID differs from the one in state";

describe("a node that was lost behind our back", function () {
    this.timeout("10m");
    let world: TestCluster;

    const start = async (...settled: string[]): Promise<TestCluster> => (world = await TestCluster.start(settled));

    afterEach(() => world.close());

    const idOf = (name: string) => world.sim.members().find((member) => member.name === name)?.id;

    it("joins again on a new blank machine, with another host key, as a new member of the same cluster", async () => {
        await start("c2", "c3");
        // The dead one is none of the three that the program wants to keep.
        const cluster = { ...(world.inputs("c3")["cluster"] as object), minControllers: 3 };
        const made = await world.create("c3", { cluster });
        const before = idOf("c3");
        world.sim.getHost("c3").replaceWithBlankMachine({ keepsHostKey: true });
        await world.settle();
        const outs = await world.refresh("c3", made);
        assert.deepEqual(outs["drift"], [OTHER_MACHINE]);
        assert.deepEqual(await world.refresh("c3", { id: made.id, outs }), outs);

        let found = outs;
        const lines = await captureLog(async () => (found = await world.update("c3", made.id, outs, { cluster })));
        assert.ok(
            lines.some((line) => line.endsWith(`: rebuild: ${OTHER_MACHINE}`)),
            lines.join("\n"),
        );
        assert.equal(found["status"], "ready");
        assert.equal(found["machineId"], world.sim.getHost("c3").machineId);
        assert.equal(found["memberId"], idOf("c3")?.toString(16));
        assert.notEqual(idOf("c3"), before);
        assert.equal(world.sim.members().length, 3);
        world.sim.assertInvariants();
        const after = await world.refresh("c3", { id: made.id, outs: found });
        assert.deepEqual(after["drift"], []);
    });

    it("may come back under another name", async () => {
        await start("c2", "c3", "w1");
        for (const [name, later] of [
            ["c3", "n3"],
            ["w1", "n4"],
        ] as const) {
            const made = await world.create(name);
            const host = world.sim.getHost(name);
            host.replaceWithBlankMachine({ keepsHostKey: true });
            host.hostName = later;
            await world.settle();
            const outs = await world.refresh(name, made);
            const found = await world.update(name, made.id, outs);
            assert.equal(found["nodeName"], later);
        }
        const nodes = world.sim.cluster.store.list(RESOURCES.nodes).map(({ metadata }) => metadata.name);
        assert.deepEqual(nodes.sort(), ["c1", "c2", "n3", "n4"]);
        assert.deepEqual(world.sim.memberNames(), ["c1", "c2", "n3"]);
        world.sim.assertInvariants();
    });

    it("may come back under the name of another one, which has its name now and is rebuilt at the same time", async () => {
        await start();
        const { sim } = world;
        const first = { name: "w1", host: sim.getHost("w1"), later: "w2" };
        const address = first.host.address.replace(/\d+$/, "32");
        const both = [first, { name: "w2", host: sim.addHost("w2", { address }), later: "w1" }];
        const made = await Promise.all(both.map(({ name }) => world.create(name)));
        for (const { host, later } of both) {
            host.replaceWithBlankMachine({ keepsHostKey: true });
            host.hostName = later;
        }
        await world.settle();
        const seen = await Promise.all(
            both.map(({ name }, index) => world.refresh(name, made[index] ?? assert.fail())),
        );
        // As the runbook has it for names that are taken.
        sim.world.runAtomically(() => both.forEach(({ name }) => sim.cluster.store.delete(RESOURCES.nodes, name)));
        const found = await Promise.all(
            both.map(({ name }, index) => world.update(name, made[index]?.id ?? "", seen[index] ?? {})),
        );
        assert.deepEqual(
            found.map(({ nodeName }) => nodeName),
            ["w2", "w1"],
        );
    }).timeout("1m");

    it("joins again on the machine it was reset on by hand: its dead member goes first", async () => {
        await start("c2", "c3");
        const made = await world.create("c3");
        const host = world.sim.getHost("c3");
        host.stopService();
        world.sim.world.runAtomically(() => {
            host.units.remove("k0scontroller");
            for (const directory of ["/var/lib/k0s", "/etc/k0s", "/etc/pulumi-mke"]) host.files.removeTree(directory);
        });
        await world.settle();
        const outs = await world.refresh("c3", made);
        assert.deepEqual(outs["drift"], ["k0s is not installed as a service"]);
        await world.update("c3", made.id, outs);
        assert.equal(world.sim.members().length, 3);
        world.sim.assertInvariants();
    });

    it("joins again where etcd does not know it any more, although its k0s still runs", async () => {
        await start("c2", "c3");
        const made = await world.create("c3");
        world.sim.removeEtcdMember(idOf("c3") ?? 0n);
        await world.settle();
        world.sim.world.runAtomically(() => world.sim.cluster.store.delete(RESOURCES.etcdMembers, "c3"));
        const outs = await world.refresh("c3", made);
        assert.deepEqual(outs["drift"], ["etcd does not list it as a member"]);
        await world.update("c3", made.id, outs);
        assert.equal(world.sim.members().length, 3);
        world.sim.assertInvariants();
    });

    const refusals: readonly (readonly [by: string, refuse: (host: SimHost) => unknown, words: RegExp])[] = [
        [
            "decision",
            (host) => host.files.write("/run/lock/k0sctl", "3 admin@laptop:4711"),
            /^planning the operation on .*: k0sctl is running/,
        ],
        ["check", (host) => Object.assign(host.options, { clockSkew: -600 }), /^pre-flight on .*: its clock is/],
    ];
    for (const [by, refuse, words] of refusals) {
        it(`is not said to be unchanged where it was taken out, and a ${by} refuses to add it again`, async () => {
            await start("w1");
            const made = await world.create("w1");
            const host = world.sim.getHost("w1");
            host.replaceWithBlankMachine({ keepsHostKey: true });
            await world.settle();
            const outs = await world.refresh("w1", made);
            world.sim.onEvent(({ detail }) => {
                if (detail.includes("DELETE /api/v1/nodes/w1")) refuse(host);
            });
            await assert.rejects(world.update("w1", made.id, outs, { timeouts: { ready: 3 } }), (error: Error) => {
                assert.match(error.message, words);
                assert.match(error.message, /Nothing more was changed on this node\./);
                return true;
            });
        });
    }

    describe("is left as it is, with nothing changed,", () => {
        let writes: () => string[];

        beforeEach(() => {
            writes = () =>
                world.sim.events
                    .filter(
                        ({ kind, detail }) =>
                            kind === "etcd-write" || (kind === "program" && !READ_ONLY_SCRIPTS.has(detail)),
                    )
                    .map(({ host, detail }) => `${host ?? ""}: ${detail}`);
        });

        it("where somebody else removed it from etcd and the objects disagree", async () => {
            await start("c2", "c3");
            const made = await world.create("c3");
            world.sim.removeEtcdMember(idOf("c3") ?? 0n);
            await world.settle();
            const outs = await world.refresh("c3", made);
            const before = writes();
            await assert.rejects(world.update("c3", made.id, outs), /runbook\.md#removed-out-of-band/);
            assert.deepEqual(writes(), before);
        });

        it("where its k0s is stopped, and k0s.yaml says that its etcd keeps its data elsewhere", async () => {
            await start("c2", "c3");
            const made = await world.create("c3");
            const host = world.sim.getHost("c3");
            host.stopService();
            // To the simulation, where all etcd data lie with k0s, they are lost.
            host.files.removeTree("/var/lib/k0s/etcd");
            const given = "spec: { storage: { etcd: { extraArgs: { data-dir: /srv/etcd } } } }";
            world.sim.world.runAtomically(() => host.files.write("/etc/k0s/k0s.yaml", given));
            await world.settle();
            const outs = await world.refresh("c3", made);
            const before = writes();
            await assert.rejects(
                world.update("c3", made.id, outs),
                /it cannot be rebuilt: .* places the etcd data in \/srv\/etcd\n[^]*systemctl start k0scontroller[^]*runbook/,
            );
            assert.deepEqual(writes(), before);
            host.files.remove("/etc/k0s/k0s.yaml");
            assert.equal((await world.update("c3", made.id, outs))["status"], "ready");
        });

        it("where the program still pins the old machine's host key, and says which input to change", async () => {
            await start("c2", "c3");
            const pinned = { connection: { ...world.sim.connectionArgs("c3"), hostKey: keyOf("c3") } };
            const made = await world.create("c3", pinned);
            world.sim.getHost("c3").replaceWithBlankMachine();
            await world.settle();
            closeAll();
            const outs = await world.refresh("c3", made);
            const before = writes();
            await assert.rejects(
                world.update("c3", made.id, outs, pinned),
                /set `connection\.hostKey` of this resource/,
            );
            assert.deepEqual(writes(), before);
            const renewed = { connection: { ...pinned.connection, hostKey: keyOf("c3") } };
            const found = await world.update("c3", made.id, outs, renewed);
            assert.equal(found["status"], "ready");
        });

        it("where the rest of the cluster is not healthy enough to add it again", async () => {
            await start("c2", "c3");
            const made = await world.create("c3");
            world.sim.getHost("c3").replaceWithBlankMachine();
            await world.settle();
            const outs = await world.refresh("c3", made);
            const before = writes();
            world.sim.getHost("c2").powerOff();
            // Without quorum nothing proves that the old node is dead, so the new host key is not accepted.
            await assert.rejects(world.update("c3", made.id, outs), { kind: "host-key" });
            assert.deepEqual(writes(), before);
            assert.equal(world.sim.members().length, 3);
        });

        it("where the new machine is not blank", async () => {
            await start("c2", "c3", "w1");
            const made = await world.create("w1");
            const host = world.sim.getHost("w1");
            host.replaceWithBlankMachine({ keepsHostKey: true });
            host.files.write("/usr/local/bin/k0s", "#!k0s", 0o755);
            host.units.install("k0sworker", ["/usr/local/bin/k0s", "worker"]);
            await world.settle();
            const outs = await world.refresh("w1", made);
            const before = writes();
            await assert.rejects(world.update("w1", made.id, outs), /machine ID differs/);
            assert.deepEqual(writes(), before);
        });
    });

    /** As `ssh-keygen -l` shows the host key. */
    function keyOf(name: string): string {
        return fingerprintOf(parseKey(world.sim.getHost(name).hostKey).getPublicSSH());
    }
});
