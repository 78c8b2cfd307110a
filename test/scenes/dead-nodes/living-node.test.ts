import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { RefusedError } from "../../../provider/basics/errors";
import { confirmingNewMachines } from "../../world/support/new-machines";
import { newRun } from "../../world/support/provider";
import type { RawObject } from "../../../provider/model/raw-object";
import { RESOURCES } from "../../world/sim";
import { useShortLockRelease, TestCluster } from "../../world/support/test-cluster";
import { newSshKey } from "../../world/support/ssh-key";

const SKIP = { backup: { skip: true } };
/** A life is looked at again for a minute. */
const SHORT = { ready: 3 };
/** A machine that answers is not looked at with this: on a busy one it may need longer. */
const AWAY = { ...SHORT, connect: 4 };

type Made = { readonly id: string; readonly outs: RawObject };

/** The node as state has it where the program has these limits. */
function withLimits({ id, outs }: Made, limits: RawObject): Made {
    return { id, outs: { ...outs, timeouts: { ...(outs["timeouts"] as RawObject), ...limits } } };
}

describe("a node that lives and cannot be asked", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => {
        return world.close();
    });
    const more = (name: string, others: RawObject = {}): RawObject => ({
        ...(name.startsWith("w") ? {} : SKIP),
        ...others,
    });
    const remove = (name: string, { id, outs }: Made) => TestCluster.providerFor(name).delete(id, outs);
    const podOf = (name: string): unknown => world.sim.cluster.store.get(RESOURCES.pods, name, "default");

    /** What becomes of c3 and its pod, in order. */
    function watch(): string[] {
        const seen: string[] = [];
        const { sim } = world;
        sim.onEvent(({ kind, detail }) => {
            const lives = sim.cluster.kubelets.get("c3")?.running === true;
            if (kind === "api-write" && detail.endsWith("/eviction")) seen.push(`evicted, kubelet lives: ${lives}`);
            if (kind === "api-write" && /^PATCH .*etcdmembers\/c3$/.test(detail)) seen.push("asked to leave");
        });
        return seen;
    }

    it("is drained before it leaves etcd, where SSH does not reach it", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const made = await world.create("c3", more("c3", { onUnreachable: "remove-from-cluster" }));
        sim.addPod("c3", { name: "db-0" });
        sim.getHost("c3").addFirewallRule({ port: 22 });
        closeAll();
        const seen = watch();
        await remove("c3", withLimits(made, AWAY));
        assert.deepEqual(seen.slice(0, 2), ["evicted, kubelet lives: true", "asked to leave"]);
        assert.equal(podOf("db-0"), undefined);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
    });

    it("leaves etcd first where its kubelet ends during the drain, and what the drain left is evicted then", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const made = await world.create("c3", more("c3", { onUnreachable: "remove-from-cluster" }));
        sim.addPod("c3", { name: "db-0", blocked: true });
        sim.getHost("c3").addFirewallRule({ port: 22 });
        closeAll();
        const seen: string[] = [];
        sim.onEvent(({ kind, detail }) => {
            if (kind !== "api-write") return;
            if (detail.endsWith("/eviction")) {
                seen.push("eviction");
                sim.getHost("c3").powerOff();
            }
            if (detail.endsWith("/etcdmembers/c3")) {
                seen.push("leave");
                sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.pods, "db-0", "default"));
            }
        });
        await remove("c3", withLimits(made, AWAY));
        assert.ok(seen.indexOf("eviction") < seen.indexOf("leave"), seen.join());
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "c3"), undefined);
    });

    it("is not taken out where it only does not answer, and no other key is told of", async () => {
        world = await TestCluster.start(["c2", "w1"]);
        const { sim } = world;
        const made = await world.create("w1", more("w1"));
        sim.getHost("w1").addFirewallRule({ port: 22 });
        closeAll();
        await assert.rejects(remove("w1", withLimits(made, AWAY)), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(
                error.message,
                /the host is unreachable, and onUnreachable is "fail"\n[^]*set `onUnreachable: "remove-from-cluster"`/,
            );
            assert.doesNotMatch(error.message, /host key/);
            return true;
        });
        assert.notEqual(sim.cluster.store.get(RESOURCES.nodes, "w1"), undefined);
    });

    for (const name of ["w1", "c3"] as const) {
        it(`is not dropped for a new host key: ${name}`, async () => {
            world = await TestCluster.start(["c2", name]);
            const { sim } = world;
            const host = sim.getHost(name);
            const connection = sim.connectionArgs(name);
            const shown = (): Promise<string> =>
                openHost(host.address, {
                    ...connection,
                    perDialTimeout: 5,
                    dialErrorLimit: 1,
                } as never).hostKeyFingerprint(Deadline.afterSeconds(60));
            const made = await world.create(
                name,
                more(name, { connection: { ...connection, hostKey: await shown() } }),
            );
            host.hostKey = newSshKey();
            closeAll();
            const start = sim.events.length;
            await assert.rejects(remove(name, withLimits(made, SHORT)), (error: Error) => {
                assert.ok(error instanceof RefusedError);
                assert.equal(error.topic, "living-node");
                assert.match(error.message, /different SSH host key than expected, and the node is alive/);
                assert.match(error.message, /hostKey is .*SHA256:.*, the host presented .*SHA256:/);
                return true;
            });
            newRun();
            const kinds = sim.events.slice(start).map(({ kind }) => kind);
            assert.equal(kinds.includes("api-write") || kinds.includes("etcd-write"), false);
            // The way out: the program names the new key, and the removal is one like any other.
            const changed = more(name, { connection: { ...connection, hostKey: await shown() } });
            const outs = await world.update(name, made.id, made.outs, changed);
            await remove(name, { id: made.id, outs });
            assert.equal(host.units.installed, undefined);
        });
    }

    it("goes for a new host key where the program says so, drained first", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { sim } = world;
        const connection = { ...sim.connectionArgs("c3"), hostKey: "SHA256:" + "A".repeat(43) };
        const made = await world.create("c3", more("c3"));
        sim.addPod("c3", { name: "db-0" });
        const seen = watch();
        closeAll();
        const { id, outs } = withLimits(made, SHORT);
        await remove("c3", { id, outs: { ...outs, connection, onUnreachable: "remove-from-cluster" } });
        assert.deepEqual(seen.slice(0, 2), ["evicted, kubelet lives: true", "asked to leave"]);
    });

    for (const [name, hostKey, seen] of [
        ["c3", "any", /^the host's machine ID differs from the one in state; the previous machine is alive: /],
        ["w1", undefined, /^the host shows a different SSH host key than expected/],
    ] as const) {
        it(`is not rebuilt where its address leads to a blank machine now, until the program says so: ${name}`, async () => {
            world = await TestCluster.start(["c2", name]);
            const { sim } = world;
            const old = sim.getHost(name);
            const elastic = old.address.replace(/\d+$/, "99");
            const connection = { ...sim.connectionArgs(name), ...omitUndefined({ hostKey }) };
            const inputs = more(name, { host: elastic, connection });
            sim.addLoadBalancer(elastic, [name]);
            const made = await world.create(name, inputs);
            sim.addPod(name, { name: "db-0" });
            const blank = sim.addHost("n9", { address: old.address.replace(/\d+$/, "98") });
            sim.addLoadBalancer(elastic, ["n9"]);
            closeAll();
            const outs = await world.refresh(name, withLimits(made, SHORT));
            assert.match(String(outs["state"]), seen);
            const start = sim.events.length;
            await assert.rejects(world.update(name, made.id, outs, { ...inputs, timeouts: SHORT }), (error: Error) => {
                assert.ok(error instanceof RefusedError);
                assert.equal(error.topic, "living-node");
                assert.match(error.message, /is alive[^]*change `triggers`/);
                return true;
            });
            newRun();
            const kinds = sim.events.slice(start).map(({ kind }) => kind);
            assert.equal(kinds.includes("etcd-write"), false);
            assert.equal(old.units.installed?.active, "active");
            // The way out: `triggers` replaces it, the removal first. These calls have no program to confirm a new key.
            const removal = () => remove(name, { id: made.id, outs });
            await (hostKey === undefined ? confirmingNewMachines([{ address: elastic }], removal) : removal());
            assert.equal(podOf("db-0"), undefined);
            const again = await world.create(name, inputs);
            assert.equal(again.outs["nodeName"], "n9");
            assert.equal(blank.units.installed?.active, "active");
        });
    }

    it("is rebuilt on the blank machine once it is dead and the new key is confirmed, after a minute at most", async () => {
        world = await TestCluster.start(["c2", "w1"]);
        const { sim } = world;
        const elastic = sim.getHost("w1").address.replace(/\d+$/, "99");
        const inputs = more("w1", { host: elastic, timeouts: { ready: 120, connect: 30 } });
        sim.addLoadBalancer(elastic, ["w1"]);
        const made = await world.create("w1", inputs);
        sim.addHost("n9", { address: elastic.replace(/\d+$/, "98") });
        sim.getHost("w1").powerOff();
        sim.addLoadBalancer(elastic, ["n9"]);
        closeAll();
        const outs = await confirmingNewMachines([{ address: elastic }], async () =>
            world.update("w1", made.id, await world.refresh("w1", made), inputs),
        );
        assert.deepEqual([outs["nodeName"], outs["status"]], ["n9", "ready"]);
    });
});
