import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { PodObject } from "../../../provider/adapters/kube";
import { TimeoutError } from "../../../provider/basics/errors";
import type { DrainInputs } from "../../../provider/model/inputs";
import { matchesSelector, parseSelector } from "../../../provider/model/drains/selector";
import { drainForUpdate } from "../../../provider/pipelines/drain";
import { applyEvictTaint } from "../../../provider/stages/node/evict-taint";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { checkFailures } from "../../world/support/node-builders";
import { settleEffects } from "../../../provider/effects";
import { useFakeClock } from "../../world/support/fake-clock";

const DRAIN: DrainInputs = { enabled: true, timeout: 30, gracePeriod: -1, protection: "strict", concurrency: 1 };
const TAINT = { key: "example.com/evict", value: "true", effect: "NoExecute" };
const evictTaint = "example.com/evict=true:NoExecute";
const BLOCKED: OperationFixtureOptions["kube"] = { evict: async () => ({ blocked: "its budget" }) };

function pod(name: string, change: Partial<PodObject> = {}): PodObject {
    const plain = { phase: "Running", ownerKind: "ReplicaSet", mirror: false, deleting: false, finalizers: [] };
    return { namespace: "shop", name, uid: name, labels: { app: name }, ...plain, ...change };
}

/** The drain of an update, which fails if it times out. */
function draining(
    pods: readonly PodObject[],
    settings: Partial<DrainInputs>,
    kube: OperationFixtureOptions["kube"] = {},
): OperationFixture {
    const world = buildOperation({ inputs: { drain: { ...DRAIN, ...settings } }, kube });
    world.kube.pods = [...pods];
    return { ...world, operation: { ...world.operation, requiresCompleteDrain: true } };
}

const podsIn = ({ kube }: OperationFixture): string[] => kube.pods.map(({ name }) => name);
const taintsIn = ({ kube, operation }: OperationFixture) =>
    kube.nodes.find(({ name }) => name === operation.nodeName)?.taints;

describe("the options of a drain", () => {
    useFakeClock();

    it("select pods as kubectl's label selectors do", () => {
        const matches = (text: string): boolean =>
            matchesSelector({ app: "db", tier: "a" }, parseSelector(text) ?? assert.fail(text));
        const matching = ["app=db", "app == db", "app!=web", "zone!=a", "tier in (a, b),app", "!zone,tier notin (b)"];
        const others = ["app=web", "app!=db", "app=db,tier=b", "zone", "!app", "tier notin (a,b)", "zone in (a)"];
        assert.deepEqual([...matching, ...others].filter(matches), matching);
    });

    it("are rejected if they are malformed or could not take effect", () => {
        for (const podSelector of ["", "a=b,", "a in (b", "a in ()", "a b", "a=b=c", "a>1", "-a=b", "a=b c"])
            assert.match(checkFailures({ drain: { podSelector } })["drain.podSelector"] ?? "", /^must /, podSelector);
        assert.deepEqual(checkFailures({ drain: { deleteBlockedPodsAfter: 300 } }), {
            "drain.deleteBlockedPodsAfter": "must be less than drain.timeout",
        });
    });

    it("leave the pods running that podSelector does not match", async () => {
        const world = draining([pod("web"), pod("disk")], { podSelector: "app!=disk" });
        await drainForUpdate(world.operation);
        assert.deepEqual(podsIn(world), ["disk"]);
    });

    it("delete a pod that a budget holds only after deleteBlockedPodsAfter", async () => {
        const patient = draining([pod("db")], { deleteBlockedPodsAfter: 20, timeout: 0.1 }, BLOCKED);
        await assert.rejects(drainForUpdate(patient.operation), TimeoutError);
        assert.deepEqual(podsIn(patient), ["db"]);
        const impatient = draining([pod("db")], { deleteBlockedPodsAfter: 0 }, BLOCKED);
        await drainForUpdate(impatient.operation);
        assert.deepEqual(callsStartingWith(impatient.calls, "kube deletePod"), ["kube deletePod shop/db"]);
    });

    it("set evictTaint from the end of the evictions until the uncordon", async () => {
        const tolerations = [{ key: "", value: undefined, effect: "" }];
        const world = draining([pod("web"), pod("proxy", { ownerKind: "DaemonSet", tolerations })], { evictTaint });
        await drainForUpdate(world.operation);
        assert.deepEqual([podsIn(world), taintsIn(world)], [["proxy"], [TAINT]]);
        await settleEffects(world.operation, "returning");
        assert.deepEqual(taintsIn(world), []);
    });

    it("do not set evictTaint while a budget holds a pod", async () => {
        const world = draining([pod("db")], { evictTaint, timeout: 0.1 }, BLOCKED);
        await assert.rejects(drainForUpdate(world.operation), TimeoutError);
        assert.deepEqual(callsStartingWith(world.calls, "kube taintNode"), []);
    });

    it("wait for the pods that do not tolerate evictTaint, and remove it if they stay", async () => {
        const world = draining([pod("logs", { ownerKind: "DaemonSet" })], { evictTaint, timeout: 0.1 });
        await assert.rejects(drainForUpdate(world.operation), /1 pod left: shop\/logs/);
        assert.deepEqual(taintsIn(world), []);
    });

    it("keep the same taint if another client has set it", async () => {
        const world = draining([], { evictTaint });
        world.kube.nodes = world.kube.nodes.map((node) => ({ ...node, taints: [TAINT] }));
        await applyEvictTaint(world.operation);
        await settleEffects(world.operation, "returning");
        assert.deepEqual(taintsIn(world), [TAINT]);
    });
});
