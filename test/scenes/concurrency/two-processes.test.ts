// @sampled
/** Tests that the Leases in a cluster serialize two concurrent runs of `pulumi up`. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { RESOURCES } from "../../world/sim/model/store";
import { type ProviderProcess, ProviderProcesses } from "./provider-processes";
import { nodeInputsFor } from "../../world/sim/node-inputs";

const CONTROL_PLANE = "pulumi-mke-control-plane";
/** The Lease durations are short enough for a test to wait for expiry, and long enough that a slow process keeps its lock. */
const LOCKS = { leaseSeconds: 10, joinLeaseSeconds: 90 };
const SPEED = 20;

/** The processes share only the cluster. */
describe("two provider processes on one cluster", function () {
    this.timeout("5m");
    let sim: Simulation;
    let processes: ProviderProcesses;
    let processA: ProviderProcess;
    let processB: ProviderProcess;

    beforeEach(async () => {
        sim = await startSimulation({ speed: SPEED, flapNewNodes: false });
        for (const name of ["c1", "c2", "c3"]) sim.addHost(name, { address: `10.77.0.1${name.slice(1)}` });
        for (const name of ["w1", "w2"]) sim.addHost(name, { address: `10.77.0.3${name.slice(1)}` });
        sim.bootstrapController("c1");
        processes = await ProviderProcesses.start(LOCKS);
        [processA, processB] = await Promise.all([processes.spawn(), processes.spawn()]);
    });

    afterEach(async function () {
        if (this.currentTest?.state === "failed")
            for (const { output } of [processA, processB]) console.log(output.join("\n"));
        await processes.stop();
        await sim.close();
    });

    const inputsFor = (name: string, stack: string, overrides: RawObject = {}): RawObject =>
        nodeInputsFor(sim, name, { owner: `organization/project/${stack}/${name}`, ...overrides });
    const lease = (name: string) => sim.cluster.store.get(RESOURCES.leases, name, "kube-system");
    const holderOf = (name: string): unknown => lease(name)?.spec?.["holderIdentity"];
    const hasLogged = (process: ProviderProcess, pattern: RegExp): boolean =>
        process.output.some((line) => pattern.test(line));
    const eitherHasLogged = (pattern: RegExp): boolean =>
        [processA, processB].some((process) => hasLogged(process, pattern));
    const voters = (): string[] => sim.cluster.etcd.voters.map(({ name }) => name).sort();

    /** Returns every write to a host, to etcd or to a Kubernetes object other than a Lease. */
    function changes(): { readonly position: number; readonly target: string }[] {
        const mutating = /^(write-file|install-service|service|reset|clean-up|upload-begin|remove-files)$/;
        return sim.events.flatMap(({ kind, host, detail }, position) => {
            if (kind === "program" && mutating.test(detail)) return [{ position, target: host ?? "" }];
            if (kind === "etcd-write" || (kind === "api-write" && !detail.includes("/leases")))
                return [{ position, target: detail }];
            return [];
        });
    }

    const releaseIndex = (name: string): number =>
        sim.events.findIndex(
            ({ kind, detail }) => kind === "api-write" && detail.startsWith("DELETE") && detail.endsWith(name),
        );

    it("join two controllers one after the other", async () => {
        // The first join lasts until the second process has requested the lock.
        const hosts = ["c2", "c3"].map((name) => sim.getHost(name));
        for (const host of hosts) host.stallsBeforeJoin = true;
        const joining = Promise.all([
            processA.create("controller", inputsFor("c2", "mine")),
            processB.create("controller", inputsFor("c3", "yours")),
        ]);
        await sim.waitUntil("the other process waits for the lock", () =>
            eitherHasLogged(/waiting for the lock .*held by/),
        );
        for (const host of hosts) host.stallsBeforeJoin = false;
        const [first, second] = await joining;
        assert.ok(first.id && second.id);
        assert.deepEqual(voters(), ["c1", "c2", "c3"]);
        const end = releaseIndex(CONTROL_PLANE);
        const before = new Set(
            changes()
                .filter(({ position, target }) => position < end && /^c[23]$/.test(target))
                .map(({ target }) => target),
        );
        const after = new Set(
            changes()
                .filter(({ position, target }) => position > end && /^c[23]$/.test(target))
                .map(({ target }) => target),
        );
        assert.deepEqual(
            [before.size, after.size],
            [1, 1],
            "one host must change before the first lock is released, and one after",
        );
        assert.notDeepEqual(before, after);
        sim.assertInvariants();
    });

    it("keep mutual exclusion during an API outage that exceeds the normal Lease duration", async () => {
        sim.getHost("c2").stallsBeforeJoin = true;
        const joining = processA.create("controller", inputsFor("c2", "mine"));
        await sim.waitUntil(
            "c2 starts",
            () => lease(CONTROL_PLANE)?.spec?.["leaseDurationSeconds"] === LOCKS.joinLeaseSeconds,
        );
        const holder = holderOf(CONTROL_PLANE);
        const waiting = processB.create("controller", inputsFor("c3", "yours", { lock: { adoptStale: true } }));
        await sim.waitUntil("the second process waits for the lock", () =>
            hasLogged(processB, /waiting for the lock .*organization\/project\/mine\/c2/),
        );
        sim.getHost("c1").hangEtcd();
        const since = sim.now;
        await sim.waitUntil(
            "the outage has exceeded the normal Lease duration",
            () => sim.now > since + (LOCKS.leaseSeconds + 1) * SPEED,
        );
        sim.getHost("c1").hangEtcd(false);
        sim.getHost("c2").stallsBeforeJoin = false;
        const renewed = lease(CONTROL_PLANE)?.spec?.["renewTime"];
        await sim.waitUntil("the holder renews again", () => lease(CONTROL_PLANE)?.spec?.["renewTime"] !== renewed);
        assert.equal(holderOf(CONTROL_PLANE), holder, "no other process may take the lock during the outage");
        await Promise.all([joining, waiting]);
        const end = releaseIndex(CONTROL_PLANE);
        assert.ok(
            changes()
                .filter(({ target }) => target === "c2")
                .every(({ position }) => position < end),
        );
        assert.ok(
            changes()
                .filter(({ target }) => target === "c3")
                .every(({ position }) => position > end),
        );
        assert.deepEqual(voters(), ["c1", "c2", "c3"]);
    });

    it("make no further changes after a suspension during which the lock expired", async () => {
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        const { id, properties } = await processA.create(
            "controller",
            inputsFor("c3", "mine", { drain: { timeout: 100 } }),
        );
        sim.addPod("c3", { name: "db", blocked: true });
        const removing = processA.delete("controller", id, properties).catch((error: unknown) => error as Error);
        // Suspend between two eviction rounds. A suspension between a lock check and the next write cannot be detected.
        await sim.waitUntil("the drain is stuck", () => changes().some(({ target }) => target.endsWith("/eviction")));
        processA.provider.suspend();
        sim.addHost("c4", { address: "10.77.0.14" });
        await processB.create("controller", inputsFor("c4", "yours", { lock: { adoptStale: true } }));
        assert.ok(
            hasLogged(processB, /took over the lock pulumi-mke-control-plane of organization\/project\/mine\/c3/),
        );
        const before = changes();
        processA.provider.resume();
        const failure = await removing;
        assert.ok(failure instanceof Error);
        assert.match(failure.message, /holding the lock: its Lease pulumi-mke-control-plane /);
        assert.deepEqual(changes(), before);
        assert.deepEqual(voters(), ["c1", "c2", "c3", "c4"]);
        assert.equal(sim.getHost("c3").units.get("k0scontroller")?.active, "active");
    });

    it("take over a stale lock of their own stack, but refuse a stale lock of another stack", async () => {
        sim.addJoinedNode("w1", "worker");
        const { id, properties } = await processA.create(
            "worker",
            inputsFor("w1", "mine", { drain: { timeout: 100 } }),
        );
        sim.addPod("w1", { name: "db", blocked: true });
        const removing = processA.delete("worker", id, properties).catch((error: unknown) => error as Error);
        await sim.waitUntil("the drain is stuck", () => hasLogged(processA, /draining …$/));
        await processA.provider.kill();
        await removing;
        await assert.rejects(
            processB.create("controller", inputsFor("c2", "yours")),
            /pulumi-mke-node-w1 is held by organization\/project\/mine\/w1\/.*\n.*\n +it is stale.*\n.*`lock\.adoptStale: true`/,
        );
        sim.cluster.store.delete(RESOURCES.pods, "db", "default");
        await (await processes.spawn()).delete("worker", id, properties);
        assert.equal(sim.getHost("w1").units.installed, undefined);
    });

    it("drain one node at a time", async () => {
        const workers = await Promise.all([
            processA.create("worker", inputsFor("w1", "mine")),
            processB.create("worker", inputsFor("w2", "yours")),
        ]);
        for (const name of ["w1", "w2"]) sim.addPod(name, { name: `app-${name}`, blocked: true });
        const removing = Promise.all(
            [processA, processB].map((process, index) =>
                process.delete("worker", workers[index]?.id ?? "", workers[index]?.properties ?? {}),
            ),
        );
        const evictions = () =>
            sim.events.flatMap(({ detail }, position) => {
                const pod = /(?<pod>app-w\d)\/eviction$/.exec(detail)?.groups?.["pod"];
                return pod === undefined ? [] : [{ position, pod }];
            });
        const evicted = (): string[] => [...new Set(evictions().map(({ pod }) => pod))];
        await sim.waitUntil("one process is draining", () => evicted().length > 0);
        await sim.waitUntil("the other process waits for the lock", () =>
            eitherHasLogged(/waiting for the lock to drain/),
        );
        const [first = ""] = evicted();
        assert.deepEqual(evicted(), [first]);
        sim.cluster.store.delete(RESOURCES.pods, first, "default");
        await sim.waitUntil("the other process is draining", () => evicted().length === 2);
        const end = releaseIndex("pulumi-mke-drain-0");
        assert.ok(
            end >= 0 && evictions().every(({ position, pod }) => (pod === first ? position < end : position > end)),
        );
        sim.cluster.store.delete(RESOURCES.pods, evicted()[1] ?? "", "default");
        await removing;
    });
});
