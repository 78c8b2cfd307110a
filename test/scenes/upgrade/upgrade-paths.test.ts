// @shards 3
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { driftOf } from "../../../provider/model/drift";
import { describeDrift } from "../../../provider/model/drift-sentences";
import { K0S_VERSION, RESOURCES } from "../../world/sim";
import { captureLog, TestCluster } from "../../world/support/test-cluster";
import { newRun } from "../../world/support/provider";
import { isRestart, NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";

const [V32, V33, V34, V37] = ["v1.32.3+k0s.0", "v1.33.13+k0s.1", "v1.34.10+k0s.0", "v1.37.0+k0s.0"];
const CONFIG = "/etc/k0s/k0s.yaml";

let world: TestCluster;
const states = new Map<string, { id: string; outs: RawObject }>();

async function adopt(names: readonly string[], inputs: RawObject = {}): Promise<void> {
    await Promise.all(names.map(async (name) => states.set(name, await world.create(name, inputs))));
}

/** One run that updates these nodes. A failed update stores its outputs, as it does in Pulumi. */
async function up(names: readonly string[], inputs: RawObject): Promise<void> {
    newRun();
    const updates = names.map(async (name) => {
        const state = states.get(name) ?? assert.fail(`${name} was not adopted`);
        state.outs = await world.update(name, state.id, state.outs, inputs).catch((error: unknown) => {
            state.outs = (error as { properties?: RawObject }).properties ?? state.outs;
            throw error;
        });
    });
    await Promise.allSettled(updates);
    await Promise.all(updates);
}

const versionsOf = (...names: string[]): unknown[] => names.map((name) => runningVersion(world.sim.getHost(name)));

describe("a minor upgrade", function () {
    this.timeout("2m");
    afterEach(() => world.close());

    for (const [from, to, k0s, mark] of [
        [V32, V33, {}, " @long"],
        [V33, V34, {}, ""],
        [K0S_VERSION, V37, {}, " @long"],
        [V37, "v1.38.0+k0s.0", { allowUnknownMinor: "1.38" }, " @long"],
    ] as const) {
        it(`takes a cluster from ${from} to ${to}, with a controller that joins at the target${mark}`, async () => {
            world = await TestCluster.start(["c2", "w1"], { k0s: from });
            const target = upgradeTo(world.sim, to);
            const inputs = { ...target, k0s: { ...target.k0s, ...k0s } };
            await adopt(["c1", "c2", "w1"]);
            await world.create("c3", inputs);
            await up(["c1", "c2", "w1"], inputs);
            assert.deepEqual(versionsOf("c1", "c2", "c3", "w1"), [to, to, to, to]);
            assert.deepEqual(upgradeLeftovers(world.sim), []);
            world.sim.assertInvariants();
        });
    }

    it("is refused for upgrades and joins if another member runs an older etcd than its k0s embeds", async () => {
        world = await TestCluster.start(["c2"], { k0s: V33 });
        const { sim } = world;
        Object.assign(sim.getHost("c2").options, { etcd: "3.5.21" });
        await adopt(["c1"]);
        const refusal = {
            topic: "upgrade-refused",
            message: /\.12: it runs etcd 3\.5\.21.*\s+.*v1\.33\.13\+k0s\.1 first/,
        };
        await assert.rejects(up(["c1"], upgradeTo(sim, V34)), refusal);
        await assert.rejects(world.create("c3", upgradeTo(sim, V34)), refusal);
        assert.deepEqual([sim.events.filter(isRestart), sim.members().length], [[], 2]);
        assert.deepEqual(upgradeLeftovers(sim), []);
    });

    it("is refused until a removed etcd flag is deleted from another controller's k0s.yaml", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const etcd = { extraArgs: { "experimental-memory-mlock": "true" } };
        sim.addJoinedNode("c2", "controller+worker", { spec: { storage: { etcd } } });
        await adopt(["c1", "c2"]);
        const message = /\.12: etcd 3\.7 does not start with --experimental-memory-mlock.*\s+.*\/etc\/k0s\/k0s\.yaml/;
        await assert.rejects(up(["c1"], upgradeTo(sim, V37)), { topic: "upgrade-refused", message });
        assert.deepEqual(sim.events.filter(isRestart), []);
        const { files } = sim.getHost("c2");
        files.write(CONFIG, (files.text(CONFIG) ?? "").replace("experimental-", ""));
        await up(["c1", "c2"], upgradeTo(sim, V37));
        assert.deepEqual(versionsOf("c1", "c2"), [V37, V37]);
    });

    it("to 1.33 warns that a controller's kubelet may reach an older API server through the balancer", async () => {
        world = await TestCluster.start(["c2"], { k0s: V32 });
        const k0sConfig = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
        for (const name of ["c1", "c2"]) world.sim.getHost(name).files.write(CONFIG, JSON.stringify(k0sConfig));
        await adopt(["c1"]);
        const log = await captureLog(() => up(["c1"], upgradeTo(world.sim, V33)));
        assert.match(log.join("\n"), /warning: .* older API server.*\n +until all controllers run /);
    });
});

describe("the hooks of an upgrade", function () {
    this.timeout("2m");
    afterEach(() => world.close());

    const hooked = (afterUpgrade: string, beforeUpgrade = "echo before"): RawObject => ({
        ...upgradeTo(world.sim, NEXT_PATCH),
        hooks: { beforeUpgrade: [beforeUpgrade], afterUpgrade: [afterUpgrade] },
    });

    /** Collects restarts and hooks as they happen. */
    function record(): string[] {
        const seen: string[] = [];
        world.sim.onEvent((event) => {
            const { host = "", detail, values } = event;
            const node = world.sim.cluster.store.get(RESOURCES.nodes, host);
            const cordon = node?.spec?.["unschedulable"] === true ? ", cordoned" : "";
            if (isRestart(event)) seen.push(`${host} restart`);
            if (detail === "run-command") seen.push(`${host} ${values?.["COMMAND"] ?? ""}${cordon}`);
        });
        return seen;
    }

    it("run only in an upgrade, and a failing beforeUpgrade restarts nothing", async () => {
        world = await TestCluster.start([]);
        await adopt(["c1"]);
        const seen = record();
        await up(["c1"], { hooks: hooked("echo after")["hooks"] });
        await assert.rejects(up(["c1"], hooked("echo after", "exit 3")), /hooks\.beforeUpgrade\[0\] failed/);
        assert.deepEqual(
            [seen, states.get("c1")?.outs["drift"]],
            [["c1 exit 3"], [describeDrift(driftOf("upgrade-interrupted"))]],
        );
    });

    for (const role of ["controller+worker", "controller"] as const) {
        it(`hold other nodes back across runs until the afterUpgrade of a ${role} has passed`, async () => {
            world = await TestCluster.start(["w1"]);
            world.sim.addJoinedNode("c2", role);
            await Promise.all([adopt(["c1"]), adopt(["c2"], { role })]);
            const seen = record();
            const c2 = (hook: string): Promise<void> => up(["c2"], { role, ...hooked(hook) });
            const failure = { topic: "upgrade-failed", message: /hooks\.afterUpgrade\[0\] failed/ };
            await assert.rejects(c2("exit 1"), failure);
            assert.deepEqual(states.get("c2")?.outs["drift"], [describeDrift(driftOf("upgrade-interrupted"))]);
            await up(["c1"], hooked("echo after"));
            await assert.rejects(c2("exit 2"), failure);
            await c2("echo after");
            await up(["c1"], hooked("echo after"));
            assert.deepEqual(seen, [
                ...["c2 echo before", "c2 restart", "c2 exit 1", "c2 exit 2", "c2 echo after"],
                ...["c1 echo before", "c1 restart", "c1 echo after"],
            ]);
        });
    }

    it("are not skipped if the run after a failing afterUpgrade also changes settings", async () => {
        world = await TestCluster.start([]);
        await adopt(["c1"]);
        await assert.rejects(up(["c1"], hooked("exit 1")), /afterUpgrade\[0\] failed \(exit 1\)/);
        const changed = { ...hooked("exit 2"), installFlags: ["--debug"] };
        await assert.rejects(up(["c1"], changed), /afterUpgrade\[0\] failed \(exit 2\)/);
    });
});
