import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { checkRunGuards, type RemovalFacts } from "../../../provider/decide/removal/run-guards";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import type { DeclaredNode } from "../../../provider/model/program/manifest";
import type { NodeDeleteContext } from "../../../provider/model/drains/handover";

const NODE = {
    owner: "o/p/s/old",
    host: "n1.example.com",
    peerAddress: "10.0.0.1",
    nodeName: "n1",
    machineId: "m1",
    clusterId: "blue",
};

const clusterWith = (ready: boolean) =>
    ({
        nodes: [{ name: "n1", machineId: "m1", ready, readySince: 0, addresses: [], annotations: {} }],
        members: [],
        etcdMembers: [],
        heartbeats: {},
        now: 0,
    }) as unknown as ClusterFacts;
const declared = (more: Partial<DeclaredNode> = {}): DeclaredNode => ({
    ...{ owner: "o/p/s/new", kind: "worker", host: "10.0.0.2", progress: "pending" },
    ...more,
});
const controller = (more: Partial<DeclaredNode> = {}) => declared({ kind: "controller", ...more });

function verdict(
    role: "worker" | "controller",
    run: Partial<NodeDeleteContext>,
    facts: Partial<RemovalFacts> = {},
): string {
    const base = {
        node: { ...NODE, role },
        controllers: [],
        declaredNodes: [],
        deletedNodes: [],
        failures: [],
        successor: undefined,
        isDeletedFirst: false,
        component: undefined,
    };
    const host = { machineId: "m1" } as HostFacts;
    return (
        checkRunGuards({ ...base, ...run }, { host, cluster: clusterWith(true), isLastController: false, ...facts })
            ?.what ?? "passes"
    );
}

describe("the guards that check a delete against the rest of its run", () => {
    const LAST = { isLastController: true, cluster: clusterWith(false) };
    const LISTED = /still lists this host/;
    const STAYS = /it stays in the cluster/;
    const ENDS = /would destroy the cluster/;
    const PASSES = /^passes$/;
    const FAILURE = { owner: "o/p/s/other", clusterId: "blue" };
    const own = declared({ owner: NODE.owner, host: NODE.host });
    const other = { host: { machineId: "m2" } as HostFacts };

    for (const [title, role, run, facts, expected] of [
        ["a last controller in destroy", "controller", {}, LAST, PASSES],
        ["a last controller that is deleted first", "controller", { isDeletedFirst: true }, LAST, ENDS],
        ["a last controller whose component is declared", "controller", { component: "cp-" }, LAST, ENDS],
        [
            "a last controller beside one that has not joined",
            "controller",
            { declaredNodes: [controller()] },
            LAST,
            ENDS,
        ],
        [
            "a last controller beside another cluster",
            "controller",
            { declaredNodes: [controller({ progress: "joined", clusterId: "green" })] },
            LAST,
            PASSES,
        ],
        [
            "a last controller beside an untargeted one",
            "controller",
            { declaredNodes: [controller({ progress: "declared" })] },
            LAST,
            PASSES,
        ],
        ["a host listed under its address", "worker", { declaredNodes: [declared({ host: "10.0.0.1" })] }, {}, LISTED],
        [
            "a host listed by an untargeted resource",
            "worker",
            { declaredNodes: [declared({ host: NODE.host, progress: "declared" })] },
            {},
            LISTED,
        ],
        ["a host listed under another name", "worker", { declaredNodes: [declared({ machineId: "m1" })] }, {}, LISTED],
        ["a host listed with another role", "worker", { declaredNodes: [controller({ host: NODE.host })] }, {}, LISTED],
        [
            "a listed host that is unreachable but Ready",
            "worker",
            { declaredNodes: [declared({ host: NODE.host })] },
            { host: undefined },
            LISTED,
        ],
        [
            "a listed address with another machine",
            "worker",
            { declaredNodes: [declared({ host: NODE.host, progress: "joined" })] },
            other,
            PASSES,
        ],
        [
            "a running clone's machine ID",
            "worker",
            { declaredNodes: [declared({ machineId: "m1", progress: "joined" })] },
            {},
            PASSES,
        ],
        [
            "the same private address in another network",
            "worker",
            { declaredNodes: [declared({ host: "10.0.0.1", machineId: "m2", progress: "joined" })] },
            {},
            PASSES,
        ],
        [
            "a host's own delete-first replacement",
            "worker",
            { declaredNodes: [own], successor: own, isDeletedFirst: true },
            {},
            PASSES,
        ],
        ["a worker whose successor has not joined", "worker", { successor: declared() }, {}, STAYS],
        [
            "a declared worker that was never registered",
            "worker",
            { successor: declared({ progress: "declared" }) },
            {},
            /could register/,
        ],
        ["a worker whose successor has joined", "worker", { successor: declared({ progress: "joined" }) }, {}, PASSES],
        [
            "a NotReady worker whose successor has not joined",
            "worker",
            { successor: declared() },
            { cluster: clusterWith(false) },
            PASSES,
        ],
        [
            "a worker beside a failed join in its pool",
            "worker",
            { component: "w-", declaredNodes: [declared({ component: "w-" })] },
            {},
            STAYS,
        ],
        [
            "a worker beside a failed join in another pool",
            "worker",
            { component: "w-", declaredNodes: [declared({ component: "x-" })] },
            {},
            STAYS,
        ],
        ["a worker beside a skipped one", "worker", { declaredNodes: [declared({ progress: "declared" })] }, {}, STAYS],
        ["a worker after any failure in its cluster", "worker", { failures: [FAILURE] }, {}, STAYS],
        [
            "a delete-first replacement after a failure",
            "worker",
            { failures: [FAILURE], isDeletedFirst: true },
            {},
            STAYS,
        ],
        ["a worker after a failure in an unknown cluster", "worker", { failures: [{ owner: "o/p/s/x" }] }, {}, STAYS],
        [
            "a worker after a failure in another cluster",
            "worker",
            { failures: [{ ...FAILURE, clusterId: "green" }] },
            {},
            PASSES,
        ],
        [
            "a NotReady worker after a failure",
            "worker",
            { failures: [FAILURE] },
            { cluster: clusterWith(false) },
            PASSES,
        ],
        ["a controller beside a failed controller join", "controller", { declaredNodes: [controller()] }, {}, STAYS],
        ["a controller beside a failed worker join", "controller", { declaredNodes: [declared()] }, {}, PASSES],
    ] as const) {
        it(`${expected === PASSES ? "allow" : "refuse"} ${title}`, () =>
            assert.match(verdict(role, run, facts), expected));
    }
});
