import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { BudgetStatus, DisruptionBudget, PodObject } from "../../../provider/adapters/kube";
import type { SelectorRequirement } from "../../../provider/model/drains/selector";
import { findBlockingBudgets } from "../../../provider/decide/workloads/budgets";
import { isLocalTo } from "../../../provider/decide/workloads/volumes";

const STARTING: PodObject = {
    ...{ namespace: "shop", name: "db-0", uid: "1", phase: "Running", ownerKind: "ReplicaSet" },
    ...{ mirror: false, deleting: false, finalizers: [], labels: { app: "db" } },
};
const POD: PodObject = { ...STARTING, ready: true };
const STRICT: BudgetStatus = { disruptionsAllowed: 0, currentHealthy: 2, desiredHealthy: 2, expectedPods: 2 };
const RELAXED: BudgetStatus = { ...STRICT, disruptionsAllowed: 1, desiredHealthy: 1 };

const rule = (key: string, operator: string, ...values: string[]): SelectorRequirement => ({ key, operator, values });
const budget = (change: Partial<DisruptionBudget> = {}): DisruptionBudget => ({
    ...{ namespace: "shop", name: "db", selector: [rule("app", "In", "db")], status: STRICT },
    ...change,
});

describe("the budgets that would hold a drain", () => {
    const rows: readonly (readonly [string, DisruptionBudget[], boolean[]])[] = [
        ["one that requires all its pods, permanently", [budget()], [true]],
        ["one that waits for an unhealthy pod, for now", [budget({ status: { ...STRICT, expectedPods: 3 } })], [false]],
        ["two that select one pod, permanently", [budget({ status: RELAXED }), budget({ status: RELAXED })], [true]],
        ["not one that allows a disruption", [budget({ status: RELAXED })], []],
        ["not one without a current status", [budget({ status: undefined })], []],
        ["not one of another namespace", [budget({ namespace: "other" })], []],
        ["not one without a selector", [budget({ selector: undefined })], []],
        ["one with an empty selector", [budget({ selector: [] })], [true]],
    ];
    for (const [title, budgets, permanent] of rows) {
        it(`include ${title}`, () => {
            assert.deepEqual(
                findBlockingBudgets([POD], budgets).map(({ isPermanent }) => isPermanent),
                permanent,
            );
        });
    }

    for (const ownerKind of ["StatefulSet", "InstanceManager"]) {
        it(`are not permanent for a pod of a ${ownerKind}, which an operator may release`, () => {
            const holds = findBlockingBudgets([{ ...POD, ownerKind }], [budget(), budget({ name: "other" })]);
            assert.deepEqual(
                holds.map(({ isPermanent }) => isPermanent),
                [false, false, false],
            );
        });
    }

    it("ignore a pod that is not Ready while the budget is met", () => {
        assert.deepEqual(findBlockingBudgets([STARTING], [budget()]), []);
    });

    for (const [requirement, selects] of [
        [rule("app", "In", "web"), false],
        [rule("app", "NotIn", "web"), true],
        [rule("app", "NotIn", "db"), false],
        [rule("tier", "NotIn", "db"), true],
        [rule("app", "Exists"), true],
        [rule("constructor", "Exists"), false],
        [rule("app", "DoesNotExist"), false],
        [rule("tier", "DoesNotExist"), true],
    ] as const) {
        it(`${selects ? "select" : "do not select"} app=db with ${JSON.stringify(requirement)}`, () => {
            assert.equal(findBlockingBudgets([POD], [budget({ selector: [requirement] })]).length, Number(selects));
        });
    }
});

describe("a persistent volume", () => {
    const own = rule("topology.topolvm.io/node", "In", "w1");
    const pool = rule("disks", "In", "fast");
    const node = (name: string, createdAt = 200) => {
        const labels = { "kubernetes.io/hostname": name, "topology.topolvm.io/node": name, disks: "fast" };
        return { name, labels, createdAt, taints: [] };
    };
    for (const [title, volume, others, isLocal] of [
        ["a host path", { hostPath: "/mnt", nodeSelectorTerms: [] }, [], true],
        [
            "a host path that other Nodes match",
            { hostPath: "/mnt", nodeSelectorTerms: [[pool]] },
            [node("w2"), node("w3")],
            true,
        ],
        ["affinity to the Node", { nodeSelectorTerms: [[own]] }, [node("w2")], true],
        ["no affinity", { nodeSelectorTerms: [] }, [], false],
        ["affinity to a zone", { nodeSelectorTerms: [[rule("topology.kubernetes.io/zone", "In", "a")]] }, [], false],
        [
            "affinity to several Nodes",
            { nodeSelectorTerms: [[rule("kubernetes.io/hostname", "In", "w1", "w2")]] },
            [node("w2")],
            false,
        ],
        [
            "a second term",
            { nodeSelectorTerms: [[own], [rule("kubernetes.io/hostname", "In", "w2")]] },
            [node("w2")],
            false,
        ],
        ["a label that one newer Node has inherited", { nodeSelectorTerms: [[pool]] }, [node("w2")], true],
        ["a label that an older Node shares", { nodeSelectorTerms: [[pool]] }, [node("w2", 50)], false],
        ["a label that two Nodes share", { nodeSelectorTerms: [[pool]] }, [node("w2"), node("w3")], false],
    ] as const) {
        it(`with ${title} is ${isLocal ? "local" : "not local"}`, () => {
            assert.equal(isLocalTo(node("w1", 0), { name: "pv", createdAt: 100, ...volume }, others), isLocal);
        });
    }
});
