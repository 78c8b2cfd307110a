import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { EvictionResult, LeaseObject, PodObject } from "../../../provider/adapters/kube";
import { ApiError, LockError, TimeoutError } from "../../../provider/basics/errors";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { DrainInputs } from "../../../provider/model/inputs";
import { nothingToDo, type Outcome } from "../../../provider/stages/stage";
import { KubeletWatch } from "../../../provider/stages/node/kubelet-watch";
import { cordonNode, drainNode } from "../../../provider/stages/node/drain-node";
import { cluster, node, NOW } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome, warningOf } from "../../world/support/stage-outcome";
import { uncordonNode } from "../../../provider/effects/cordon";
import { useFakeClock } from "../../world/support/fake-clock";

const DRAIN: DrainInputs = { enabled: true, timeout: 300, gracePeriod: -1, protection: "strict", concurrency: 1 };

const LEASE: LeaseObject = {
    ...{ namespace: "kube-node-lease", name: "c3", uid: "u", resourceVersion: "1", holder: "c3", durationSeconds: 40 },
    ...{ labels: {}, annotations: {}, acquireTime: "", renewTime: "" },
};

function pod(name: string, change: Partial<PodObject> = {}): PodObject {
    const plain = { phase: "Running", ownerKind: "ReplicaSet", mirror: false, deleting: false, finalizers: [] };
    return { namespace: "shop", name, uid: `uid-${name}`, ...plain, ...change };
}

/** The drain of an update, which fails if it times out. */
function draining(
    pods: readonly PodObject[],
    drain: Partial<DrainInputs> = {},
    kube: OperationFixtureOptions["kube"] = {},
): OperationFixture {
    const world = buildOperation({ inputs: { drain: { ...DRAIN, ...drain } }, kube });
    world.kube.pods = [...pods];
    return { ...world, operation: { ...world.operation, requiresCompleteDrain: true } };
}

function unprotectedRemoval(kube: OperationFixtureOptions["kube"] = {}): OperationFixture {
    const world = buildOperation({ inputs: { drain: { ...DRAIN, protection: "none" } }, kube });
    world.kube.pods = [pod("db")];
    return world;
}

function withMachine(machineId: string): ClusterFacts {
    const facts = cluster();
    return { ...facts, nodes: facts.nodes.map((one) => ({ ...one, machineId })) };
}

const drain = (world: OperationFixture, seconds = 60): Promise<Outcome> =>
    stageOutcome(
        world,
        (operation) => drainNode(operation, { drainSlot: { assertHeld: async () => undefined } }),
        seconds,
    );
const BUDGET = "The disruption budget db needs 1 healthy pods and has 1 currently";
const blocked = async (): Promise<EvictionResult> => ({ blocked: BUDGET });
const evictions = ({ calls }: OperationFixture): string[] => callsStartingWith(calls, "kube evict");

describe("draining a node", () => {
    useFakeClock();

    it("cordons and annotates the Node in one patch", async () => {
        const world = draining([]);
        await cordonNode(world.operation);
        assert.deepEqual(world.calls, ["kube node c3", "kube setUnschedulable c3 true"]);
        const c3 = world.kube.nodes.find(({ name }) => name === "c3");
        assert.deepEqual([c3?.unschedulable, c3?.annotations], [true, { "pulumi-mke/cordoned": "operation-1" }]);
    });

    it("keeps another client's cordon, and renews its own", async () => {
        const cordoned = (annotations: Record<string, string>): OperationFixture => {
            const facts = cluster();
            const nodes = facts.nodes.map((one) => ({ ...one, unschedulable: true, annotations }));
            return buildOperation({ cluster: { ...facts, nodes } });
        };
        const theirs = cordoned({});
        assert.deepEqual(await stageOutcome(theirs, cordonNode), nothingToDo("cordoned already"));
        assert.deepEqual(theirs.calls, ["kube node c3"]);
        const ours = cordoned({ "pulumi-mke/cordoned": "operation-0" });
        await cordonNode(ours.operation);
        assert.equal(ours.calls.length, 2);
    });

    it("skips a Node that another machine registered during the wait for a drain slot", async () => {
        const world = buildOperation({ cluster: withMachine("machine-1") });
        world.kube.nodes = [...withMachine("machine-2").nodes];
        await assert.rejects(cordonNode(world.operation), /Node c3 now belongs to machine machine-2/);
        assert.deepEqual(world.calls, ["kube node c3"]);
        world.kube.nodes = withMachine("machine-1").nodes.map((one) => ({ ...one, uid: `again-${one.uid}` }));
        await cordonNode(world.operation);
    });

    it("reverts its cordon, and does not patch an uncordoned Node", async () => {
        const cordoned = cluster();
        const nodes = cordoned.nodes.map((node) => ({ ...node, unschedulable: true }));
        const world = buildOperation({ cluster: { ...cordoned, nodes } });
        await uncordonNode(world.operation);
        assert.deepEqual(world.calls, ["kube node c3", "lock assertHeld", "kube setUnschedulable c3 false"]);
        const marked = nodes.map((node) => ({
            ...node,
            unschedulable: false,
            annotations: { "pulumi-mke/cordoned": "operation-0" },
        }));
        const left = buildOperation({ cluster: { ...cordoned, nodes: marked } });
        await uncordonNode(left.operation);
        assert.deepEqual(left.kube.nodes.find(({ name }) => name === "c3")?.annotations, {});
        const free = buildOperation();
        assert.deepEqual(await stageOutcome(free, uncordonNode), nothingToDo("not cordoned"));
        assert.deepEqual(free.calls, ["kube node c3"]);
    });

    it("treats a kubelet as gone once it stops renewing, but not if its Lease has no time", async () => {
        const renewedAt = async (renewTime: string): Promise<boolean | undefined> => {
            const lease = async (): Promise<LeaseObject> => ({ ...LEASE, renewTime });
            const { operation } = draining([], {}, { lease });
            return KubeletWatch.createIfAlive(operation, node("c3"))?.hasKubeletStopped();
        };
        assert.equal(await renewedAt(new Date(NOW - 5000).toISOString()), false);
        // A restart of k0s costs a few renewals, but the Lease has not expired.
        assert.equal(await renewedAt(new Date(NOW - 35_000).toISOString()), false);
        assert.equal(await renewedAt(new Date(NOW - 60_000).toISOString()), true);
        assert.equal(await renewedAt(""), false);
    });

    it("evicts 5,000 pods in groups, and proves its locks between them", async () => {
        let [underWay, most, since] = [0, 0, 0];
        const evict = async (): Promise<EvictionResult> => {
            underWay += 1;
            since += 1;
            most = Math.max(most, underWay);
            await new Promise(setImmediate);
            underWay -= 1;
            return "accepted";
        };
        const pods = Array.from({ length: 5000 }, (_, index) => pod(`web-${index}`));
        let looks = 0;
        const podsOn = async (): Promise<readonly PodObject[]> => (looks++ === 0 ? pods : []);
        const world = draining([], {}, { evict, podsOn });
        const assertHeld = async (): Promise<void> => {
            assert.ok(since <= 50, `${since} pods were evicted without a look at the lock`);
            since = 0;
        };
        const end = await stageOutcome(world, (operation) => drainNode(operation, { drainSlot: { assertHeld } }), 60);
        assert.deepEqual(end, "5000 pods evicted");
        assert.ok(most <= 50, `${most} at once`);
    });

    it("evicts every pod but those of DaemonSets and mirror pods, which would come back or stay", async () => {
        const world = draining([
            pod("web"),
            pod("bare", { ownerKind: undefined }),
            pod("cni", { ownerKind: "DaemonSet" }),
            pod("static", { mirror: true, ownerKind: "Node" }),
        ]);
        assert.equal(await drain(world), "2 pods evicted");
        assert.deepEqual(evictions(world), ["kube evict shop/web default-grace", "kube evict shop/bare default-grace"]);
    });

    for (const [how, traits, expected] of [
        ["tolerates the cordon", { toleratesCordon: true }, 1],
        ["bypasses the scheduler", {}, 2],
    ] as const) {
        it(`finishes with a warning when a pod that ${how} keeps returning`, async () => {
            const operator = (index: number): PodObject =>
                pod(`operator-${index}`, { ownerUid: "operator", ...traits });
            const evict = async (): Promise<EvictionResult> => {
                world.kube.pods = [operator(evictions(world).length)];
                return "accepted";
            };
            const world: OperationFixture = draining([operator(0)], {}, { evict });
            assert.match(warningOf(await drain(world, 5)), new RegExp(`recreated .*: shop/operator-${expected}$`));
            assert.equal(evictions(world).length, expected);
        });
    }

    it("does not warn about a DaemonSet pod that a rollout terminates during the drain", async () => {
        const evict = async (): Promise<EvictionResult> => {
            world.kube.pods = [pod("agent", { ownerKind: "DaemonSet", phase: "Succeeded", toleratesCordon: true })];
            return "accepted";
        };
        const world: OperationFixture = draining([pod("web")], {}, { evict });
        assert.equal(await drain(world, 5), "1 pod evicted");
    });

    it("waits for pods on a Node that is NotReady only for lack of a CNI", async () => {
        const world = draining([pod("web", { deleting: true })]);
        const notReadyReason = "container runtime network not ready";
        world.kube.nodes = [node("c3", { ready: false, readySince: NOW - 61_000, notReadyReason })];
        await assert.rejects(drain(world, 0), /ending: shop\/web/);
    });

    it("has nothing to evict on an empty node", async () => {
        assert.equal(await drain(draining([]), 0), "0 pods evicted");
    });

    it("uses the program's grace period", async () => {
        const world = draining([pod("web")], { gracePeriod: 0 });
        await drain(world);
        assert.deepEqual(evictions(world), ["kube evict shop/web 0"]);
    });

    it("retries an eviction that a disruption budget blocks", async () => {
        let asked = 0;
        const world: OperationFixture = draining(
            [pod("db")],
            {},
            {
                evict: async () => {
                    asked += 1;
                    if (asked === 1) return blocked();
                    world.kube.pods = [];
                    return "accepted";
                },
            },
        );
        assert.equal(await drain(world), "1 pod evicted");
        assert.equal(asked, 2);
    });

    it("waits for a terminating pod without evicting it again", async () => {
        const world = draining([pod("web", { deleting: true })]);
        await assert.rejects(drain(world, 0), TimeoutError);
        assert.deepEqual(evictions(world), []);
    });

    it("reports each remaining pod and its blocker on a timeout", async () => {
        const pods = [
            pod("db"),
            pod("hooked"),
            pod("queue", { deleting: true, finalizers: ["example.com/x"] }),
            pod("slow", { deleting: true }),
            pod("etcd", { namespace: "kube-system", mirror: true }),
        ];
        const failed = 'Internal error occurred: failed calling webhook "w.example.com"';
        const world = draining(pods, {}, { evict: async ({ name }) => (name === "db" ? blocked() : { failed }) });
        await assert.rejects(drain(world, 0), (error: Error) => {
            assert.ok(error instanceof TimeoutError);
            for (const part of [
                "4 pods left: shop/db, shop/hooked, shop/queue, shop/slow",
                `held by a disruption budget: shop/db (${BUDGET})`,
                `eviction fails: shop/hooked (${failed})`,
                "waiting for finalizers: shop/queue (example.com/x)",
                "ending: shop/slow",
                "mirror pods, left alone: kube-system/etcd",
            ]) {
                assert.ok(error.message.includes(part), `${part} in ${error.message}`);
            }
            return true;
        });
    });

    it("continues with other pods after a transient failure", async () => {
        const away = new ApiError({
            stage: "asking",
            what: "500 etcdserver: leader changed",
            code: 500,
            kind: "api-busy",
        });
        const world: OperationFixture = draining(
            [pod("web"), pod("db")],
            {},
            {
                evict: ({ name }) => {
                    if (name === "web") return Promise.reject(away);
                    world.kube.pods = world.kube.pods.filter((one) => one.name === "web");
                    return Promise.resolve("accepted");
                },
            },
        );
        await assert.rejects(drain(world, 0), /eviction fails: shop\/web \(500 etcdserver: leader changed\)/);
        assert.deepEqual(
            world.kube.pods.map(({ name }) => name),
            ["web"],
        );
    });

    it("evicts finished pods, including those of DaemonSets", async () => {
        const world = draining([
            pod("job", { phase: "Succeeded", ownerKind: "Job" }),
            pod("cni", { phase: "Failed", ownerKind: "DaemonSet" }),
        ]);
        assert.equal(await drain(world), "2 pods evicted");
    });

    it("does not wait for pods whose kubelet has been away for a minute, and names them", async () => {
        const world = draining([pod("web", { deleting: true }), pod("db", { deleting: true })]);
        const [c1, c2] = world.kube.nodes;
        assert.ok(c1 && c2);
        world.kube.nodes = [c1, c2, node("c3", { ready: false, readySince: NOW - 61_000 })];
        assert.equal(
            warningOf(await drain(world, 0)),
            "warning: 2 pods evicted; not waited for, because the kubelet is unreachable: shop/web, shop/db",
        );
        world.kube.nodes = [c1, c2, node("c3", { ready: false, readySince: NOW - 30_000 })];
        await assert.rejects(drain(world, 0), /ending: shop\/web, shop\/db/);
        world.kube.pods = [...world.kube.pods, pod("late")];
        world.kube.nodes = [c1, c2];
        await assert.rejects(
            drain(draining(world.kube.pods, {}, { node: async () => undefined, evict: blocked }), 0),
            /held by .*shop\/late .*\s+not waited for.*: shop\/web, shop\/db/,
        );
    });

    it("stops when the lock or the turn to drain is lost, even without protection", async () => {
        const lost = unprotectedRemoval();
        lost.loseLock();
        await assert.rejects(drain(lost), LockError);
        assert.deepEqual(evictions(lost), []);
        const { operation, calls } = unprotectedRemoval();
        const error = new LockError({ stage: "holding the lock", what: "lost" });
        const drainSlot = { assertHeld: () => Promise.reject(error) };
        await assert.rejects(drainNode(operation, { drainSlot }), error);
        assert.deepEqual(callsStartingWith(calls, "kube evict"), []);
    });

    it("counts the pods in the summary of a timeout, and lists them below it", async () => {
        const message = /^draining on \S+: gave up waiting: 1 pod left\n {2}last seen: 1 pod left: shop\/slow\n/;
        await assert.rejects(drain(draining([pod("slow", { deleting: true })]), 0), { message });
    });

    it("names five pods and counts the others", async () => {
        const pods = [...Array(7).keys()].map((number) => pod(`p${number}`, { deleting: true }));
        await assert.rejects(drain(draining(pods), 0), /7 pods left: shop\/p0, shop\/p1, .*shop\/p4, 2 more/);
    });

    it("only warns of an incomplete drain if the removal has no protection", async () => {
        const world = unprotectedRemoval({ evict: blocked });
        assert.match(
            warningOf(await drain(world, 0)),
            /^warning: drain incomplete, removing the node anyway\s+.*held by a disruption budget: shop\/db/,
        );
    });

    it("never goes on after any other failure", async () => {
        const forbidden = new ApiError({ stage: "asking", what: "forbidden", code: 403 });
        const world = unprotectedRemoval({ evict: () => Promise.reject(forbidden) });
        await assert.rejects(drain(world), forbidden);
    });
});
