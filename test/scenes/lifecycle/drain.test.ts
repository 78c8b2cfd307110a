/** Tests how the provider drains workers: timeouts, concurrency and dead kubelets. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { RESOURCES } from "../../world/sim/model/store";
import { newRun, worker } from "../../world/support/provider";

const FIRST_DRAIN_LEASE = "pulumi-mke-drain-0";
const SECOND_DRAIN_LEASE = "pulumi-mke-drain-1";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

describe("removing a worker", () => {
    let sim: Simulation;
    const workers = new Map<string, { readonly id: string; readonly outs: RawObject }>();

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 30, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.bootstrapController("c1");
    });

    afterEach(async () => {
        workers.clear();
        await sim.close();
    });

    async function addWorkers(drain: RawObject, names: readonly string[], overrides: RawObject = {}): Promise<void> {
        for (const name of names) sim.addHost(name, { address: `10.77.0.3${name.slice(1)}` });
        await Promise.all(
            names.map(async (name) => {
                workers.set(name, await checkAndCreate(worker, nodeInputsFor(sim, name, { drain, ...overrides })));
            }),
        );
    }

    async function remove(name: string): Promise<void> {
        const node = workers.get(name);
        assert.ok(node);
        await worker.delete(node.id, node.outs);
    }

    const node = (name: string) => sim.cluster.store.get(RESOURCES.nodes, name);
    const writes = (): string[] => sim.events.filter(({ kind }) => kind === "api-write").map(({ detail }) => detail);
    const indexOfWrite = (pattern: RegExp): number => writes().findIndex((write) => pattern.test(write));

    it("names the blocking pods and uncordons the Node, and the next run completes the removal", async () => {
        // Without w2, this would be a teardown of all workers, which only a loss of data stops.
        await addWorkers({ timeout: 20 }, ["w1", "w2"]);
        sim.addPod("w1", { name: "db", namespace: "shop", blocked: true });
        sim.addPod("w1", { name: "hooked", namespace: "shop", failingWebhook: "guard.example.com" });
        sim.addPod("w1", {
            name: "queue",
            namespace: "shop",
            finalizers: ["example.com/drained"],
            terminationSeconds: 3600,
        });
        sim.addPod("w1", { name: "web", namespace: "shop" });
        sim.addPod("w1", { name: "static", namespace: "kube-system", mirror: true });
        await assert.rejects(remove("w1"), (error: Error) => {
            for (const part of [
                /3 pods left: shop\/db, shop\/hooked, shop\/queue\n/,
                /held by a disruption budget: shop\/db \(The disruption budget db needs 1 healthy pods and has 1 currently\)/,
                /eviction fails: shop\/hooked \(Internal error occurred: failed calling webhook "guard\.example\.com"/,
                /waiting for finalizers: shop\/queue \(example\.com\/drained\)/,
                /mirror pods, left alone: kube-system\/static/,
                /Node w1 is schedulable again, because the operation stopped there\./,
            ]) {
                assert.match(error.message, part);
            }
            return true;
        });
        newRun();
        assert.equal(node("w1")?.spec?.["unschedulable"], undefined);
        assert.equal(sim.getHost("w1").units.get("k0sworker")?.active, "active");
        for (const name of ["db", "hooked", "queue"]) sim.cluster.store.delete(RESOURCES.pods, name, "shop");
        await remove("w1");
        assert.equal(node("w1"), undefined);
        sim.assertInvariants();
    });

    it('with the protection "none" completes although the drain times out', async () => {
        await addWorkers({ protection: "none", timeout: 1 }, ["w1", "w2"]);
        sim.addPod("w1", { name: "db", blocked: true });
        await remove("w1");
        assert.equal(node("w1"), undefined);
    });

    it("drains one Node at a time if two workers are removed together", async () => {
        await addWorkers({}, ["w1", "w2"]);
        for (const name of ["w1", "w2"]) sim.addPod(name, { name: `app-${name}`, terminationSeconds: 30 });
        const before = writes().length;
        await Promise.all([remove("w1"), remove("w2")]);
        const drained = writes()
            .slice(before)
            .filter((write) => /eviction$|drain-\d$/.test(write))
            .map((write) => write.replace(/.*\/(?=pods)|.*leases\//, "").replace(/^POST |\/eviction$/g, ""));
        const evicted = [...new Set(drained.filter((write) => write.startsWith("pods/")))];
        assert.equal(evicted.length, 2);
        const between = drained.slice(drained.indexOf(evicted[0] ?? ""), drained.indexOf(evicted[1] ?? ""));
        assert.ok(
            between.includes(FIRST_DRAIN_LEASE),
            `the first drain must finish before the second starts: ${drained.join(" ")}`,
        );
        assert.equal(
            writes().some((write) => write.includes(SECOND_DRAIN_LEASE)),
            false,
        );
        assert.deepEqual([node("w1"), node("w2")], [undefined, undefined]);
    });

    it("drains two Nodes in parallel with a concurrency of 2", async () => {
        await addWorkers({ concurrency: 2 }, ["w1", "w2"]);
        for (const name of ["w1", "w2"]) sim.addPod(name, { name: `app-${name}`, blocked: true });
        const removing = Promise.all([remove("w1"), remove("w2")]);
        const isDraining = (name: string): boolean => indexOfWrite(new RegExp(`app-${name}/eviction`)) >= 0;
        await sim.waitUntil("both Nodes are draining", () => isDraining("w1") && isDraining("w2"));
        const leaseRelease = new RegExp(`DELETE ${LEASES}/pulumi-mke-drain-`);
        assert.equal(indexOfWrite(leaseRelease), -1, "both drains must start before either finishes");
        for (const name of ["w1", "w2"]) sim.cluster.store.delete(RESOURCES.pods, `app-${name}`, "default");
        await removing;
        assert.ok(indexOfWrite(new RegExp(`DELETE ${LEASES}/${SECOND_DRAIN_LEASE}`)) > 0);
    });

    it("does not wait for the pods of a dead kubelet", async () => {
        await addWorkers({}, ["w1"], {
            onUnreachable: "remove-from-cluster",
            timeouts: { connect: 5 },
        });
        sim.addPod("w1", { name: "app" });
        sim.getHost("w1").powerOff();
        await remove("w1");
        assert.equal(node("w1"), undefined);
    });
});
