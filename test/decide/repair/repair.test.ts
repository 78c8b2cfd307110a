import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type RepairSituation, planNodeRepair } from "../../../provider/decide/repair/repair";
import type { RepairAction } from "../../../provider/decide/tables/repair-actions";
import { findChangedNodeName } from "../../../provider/decide/identity/renamed-host";
import type { Drift } from "../../../provider/model/drift";
import { describeDrift } from "../../../provider/model/drift-sentences";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import { CORDON_ANNOTATION, OWNER_ANNOTATION } from "../../../provider/decide/host/names";
import {
    address,
    BINARY,
    blankHost,
    etcdMember,
    marker,
    member,
    NO_DATA,
    node,
    NOW,
    OWNER,
    record,
    stopped,
    unit,
} from "../build";
import { annotated, c3, others, situation, w1 } from "../repair-situation";
import { findEffects, recordsOf } from "../../../provider/effects";

const messagesOf = (drift: readonly Drift[]) => drift.map(describeDrift);

const noData = { ...stopped(c3), data: { ...NO_DATA, pki: true } };
const starting = { state: "unresponsive", reason: "" } as const;
const withoutC3 = { members: [member("c1"), member("c2")] };
const noUnit = { units: { controller: undefined, worker: undefined } };
const objects = (change: object) => ({ etcdMembers: [etcdMember("c1"), etcdMember("c2"), etcdMember("c3", change)] });
const twoObjects = { etcdMembers: [etcdMember("c1"), etcdMember("c2")] };
const notReady = (name: string, readySince: number) => ({
    nodes: [...others, annotated(name, { ready: false, readySince })],
});

type Case = readonly [RepairAction, string, "c3" | "w1", HostFacts, Partial<ClusterFacts>, readonly string[]];

const CASES: readonly Case[] = [
    ["nothing", "all is well", "w1", w1, {}, []],
    ["nothing", "all is well", "c3", c3, {}, []],
    ["nothing", "the Node wobbles", "w1", w1, notReady("w1", NOW - 5000), []],
    ["wait-ready", "the Node is NotReady", "w1", w1, notReady("w1", NOW - 90_000), ["Node w1 is NotReady"]],
    ["wait-ready", "the Node is NotReady", "c3", c3, notReady("c3", NOW - 90_000), ["Node c3 is NotReady"]],
    ["restart", "the Node is not registered", "w1", w1, { nodes: others }, ["Node w1 is not registered"]],
    ["restart", "the Node is not registered", "c3", c3, { nodes: others }, ["Node c3 is not registered"]],
    ["start", "the service is stopped", "w1", stopped(w1), {}, ["k0sworker is not running"]],
    ["start", "the service is stopped", "c3", stopped(c3), {}, ["k0scontroller is not running"]],
    ["rebuild", "the service is stopped and the database gone", "c3", noData, {}, ["k0scontroller is not running"]],
    [
        "wait-ready",
        "k0s starts",
        "w1",
        { ...w1, status: starting },
        {},
        ["k0s does not respond, although k0sworker is started"],
    ],
    [
        "wait-ready",
        "k0s starts",
        "c3",
        { ...c3, status: starting },
        {},
        ["k0s does not respond, although k0scontroller is started"],
    ],
    ["rebuild", "the service is gone", "w1", { ...stopped(w1), ...noUnit }, {}, ["the k0s service is gone"]],
    ["rebuild", "the host is wiped", "w1", blankHost("w1"), {}, ["k0s is not installed"]],
    ["rebuild", "the host is wiped", "c3", blankHost("c3"), {}, ["k0s is not installed"]],
    [
        "rebuild",
        "it was reset by hand",
        "w1",
        blankHost("w1", { binary: BINARY }),
        {},
        ["k0s is not installed as a service"],
    ],
    [
        "rebuild",
        "the program is gone",
        "w1",
        { ...stopped(w1), ...noUnit, binary: undefined },
        {},
        ["k0s is not installed, but files of this cluster are left"],
    ],
    [
        "rebuild",
        "it left etcd and its object is gone",
        "c3",
        c3,
        { ...withoutC3, ...twoObjects },
        ["etcd does not list it as a member"],
    ],
    [
        "fail",
        "it was removed from outside",
        "c3",
        c3,
        withoutC3,
        ["it was removed from etcd outside pulumi-mke, and its EtcdMember object is out of date"],
    ],
    ["fail", "somebody asked it to leave", "c3", c3, objects({ leave: true }), ["it was asked to leave etcd"]],
    ["fail", "it has no EtcdMember", "c3", c3, twoObjects, ["it is an etcd member, but has no EtcdMember object"]],
    [
        "fail",
        "it is stopped and was removed from outside",
        "c3",
        stopped(c3),
        withoutC3,
        [
            "k0scontroller is not running",
            "it was removed from etcd outside pulumi-mke, and its EtcdMember object is out of date",
        ],
    ],
    [
        "fail",
        "there is a service without CA",
        "w1",
        blankHost("w1", { binary: BINARY, units: { controller: undefined, worker: unit([]) } }),
        {},
        ["k0s is present on the host, but no cluster CA was found"],
    ],
    [
        "fail",
        "another machine has the address",
        "w1",
        { ...w1, machineId: "x" },
        {},
        ["the host's machine ID differs from the one in state"],
    ],
    [
        "fail",
        "the host belongs to another cluster",
        "w1",
        { ...w1, ca: { ...w1.ca, kubelet: "sha256:99" } },
        {},
        ["the host belongs to another cluster"],
    ],
    ["adopt", "the marker is gone", "w1", { ...w1, marker: undefined }, {}, ["the host has no ownership marker"]],
    [
        "adopt",
        "the Node lost its mark",
        "w1",
        w1,
        { nodes: [...others, node("w1")] },
        ["Node w1 has no owner annotation"],
    ],
    [
        "adopt",
        "a newer token is on the host",
        "w1",
        { ...w1, marker: marker("w1", "worker", { token: "newer" }) },
        {},
        ["the node's ownership token differs from the one in state"],
    ],
    [
        "fail",
        "another owner has it",
        "w1",
        { ...w1, marker: marker("w1", "worker", { owner: "o/p/s/x", token: "x" }) },
        {},
        ["it belongs to o/p/s/x"],
    ],
    [
        "start",
        "it is stopped and the marker gone",
        "w1",
        { ...stopped(w1), marker: undefined },
        {},
        ["k0sworker is not running", "the host has no ownership marker"],
    ],
];

describe("repair", () => {
    for (const [action, what, name, host, change, drift] of CASES) {
        it(`answers ${action} for ${name} where ${what}`, () => {
            const repair = planNodeRepair(situation(name, host, change));
            assert.equal(repair.action, action);
            assert.deepEqual(messagesOf(repair.drift), drift);
        });
    }

    it("reports a second cluster explicitly", () => {
        const targetEtcd = { clusterId: 1n, memberIds: [] };
        const repair = planNodeRepair({ ...situation("c3", c3, {}), targetEtcd });
        assert.equal(repair.action, "fail");
        assert.equal(repair.topic, "second-cluster");
        assert.equal(messagesOf(repair.drift)[0], "the host's etcd belongs to a separate cluster");
    });

    it("never starts a controller that etcd does not list", () => {
        const repair = planNodeRepair(situation("c3", stopped(c3), { ...withoutC3, ...twoObjects }));
        assert.notEqual(repair.action, "start");
    });

    it("rechecks the transient states of a normal start", () => {
        assert.equal(planNodeRepair(situation("c3", { ...c3, status: starting }, {})).shouldRecheck, true);
        assert.equal(planNodeRepair(situation("c3", stopped(c3), {})).shouldRecheck, false);
    });

    const planWithEffects = async (facts: RepairSituation) =>
        planNodeRepair({ ...facts, effects: await findEffects(recordsOf(NO_RECORDS, facts.cluster)) });
    const NO_RECORDS = {
        now: () => 0,
        leases: () => Promise.resolve([]),
        clusterAnnotations: () => Promise.resolve({}),
    };

    it("uncordons only Nodes that pulumi-mke cordoned", async () => {
        const cordoned = (annotations: Record<string, string>) => ({
            nodes: [
                ...others,
                node("w1", { unschedulable: true, annotations: { [OWNER_ANNOTATION]: OWNER, ...annotations } }),
            ],
        });
        const ours = await planWithEffects(situation("w1", w1, cordoned({ [CORDON_ANNOTATION]: "operation-1" })));
        assert.deepEqual([ours.action, ours.uncordon, ours.drift.length], ["adopt", true, 1]);
        const theirs = await planWithEffects(situation("w1", w1, cordoned({})));
        assert.deepEqual([theirs.action, theirs.uncordon, theirs.drift], ["nothing", false, []]);
    });

    it("removes a stale cordon annotation from an uncordoned Node", async () => {
        const annotations = { [OWNER_ANNOTATION]: OWNER, [CORDON_ANNOTATION]: "operation-1" };
        const marked = await planWithEffects(situation("w1", w1, { nodes: [...others, node("w1", { annotations })] }));
        assert.deepEqual([marked.action, marked.uncordon], ["adopt", true]);
        assert.deepEqual(messagesOf(marked.drift), ["Node w1 has a stale pulumi-mke cordon annotation"]);
    });

    it("plans to redirect a worker that is down and uses a removed controller", () => {
        const stranded = (apiServer: string, change: object = {}) => {
            const down = situation("w1", { ...stopped(w1), apiServer }, notReady("w1", NOW - 90_000));
            return planNodeRepair({ ...down, ...change });
        };
        const found = stranded("https://10.0.0.99:6443");
        assert.deepEqual([found.action, found.staleApiServer], ["start", { host: "10.0.0.99", port: 6443 }]);
        assert.match(messagesOf(found.drift)[0] ?? "", /^its kubelet uses the API server https:\/\/10\.0\.0\.99:6443,/);
        // A controller that is there; a balancer in front of them.
        const others = [
            stranded(`https://${address("c3")}:6443`),
            stranded("https://10.0.0.99:6443", { apiAccess: "external" }),
        ];
        for (const { action, staleApiServer } of others)
            assert.deepEqual([action, staleApiServer], ["start", undefined]);
    });

    describe("of a machine that was renamed", () => {
        const renamed = (host: HostFacts, change: Partial<ClusterFacts>, name: "w1" | "c3" = "w1") =>
            planNodeRepair(situation(name, { ...host, hostName: "Other" }, change));
        const WORDS = (name: string) => `the machine was renamed to other, but its Node is ${name}`;

        it("fails immediately and reports the rename, in any state of k0s", () => {
            for (const age of [1000, 90_000]) {
                const { action, drift, topic, shouldRecheck, advice } = renamed(w1, notReady("w1", NOW - age));
                assert.deepEqual(
                    [action, topic, shouldRecheck, messagesOf(drift)[0]],
                    ["fail", "renamed-machine", false, WORDS("w1")],
                );
                assert.match(
                    advice ?? "",
                    /`hostnamectl set-hostname w1`, then `systemctl restart k0sworker`.*\nOr change `triggers`/,
                );
            }
            assert.equal(renamed(w1, { nodes: others }).topic, "renamed-machine");
            assert.equal(renamed(stopped(w1), {}).topic, "renamed-machine");
            // What an earlier operation left is no way to get its Node back either.
            const operation = record("remove", { removing: "f03" });
            const left = { ...c3, marker: marker("c3", "controller", { operation }) };
            assert.equal(renamed(left, notReady("c3", NOW - 1000), "c3").topic, "renamed-machine");
            const controller = renamed(c3, notReady("c3", NOW - 90_000), "c3");
            assert.deepEqual([messagesOf(controller.drift)[0], controller.topic], [WORDS("c3"), "renamed-machine"]);
            assert.match(controller.advice ?? "", /restart k0scontroller/);
        });

        it("reports no drift while the Node is Ready, or if the service sets the name", () => {
            assert.deepEqual(renamed(w1, {}).drift, []);
            const args = ["/usr/local/bin/k0s", "worker", "--kubelet-extra-args=--hostname-override=w1"];
            const named = { ...w1, units: { controller: undefined, worker: unit(args) } };
            assert.equal(renamed(named, notReady("w1", NOW - 90_000)).action, "wait-ready");
        });

        it("still allows a rebuild, and ignores a controller without a kubelet", () => {
            assert.equal(renamed(blankHost("w1"), {}).action, "rebuild");
            assert.equal(renamed(noData, {}, "c3").action, "rebuild");
            const plain = { controller: unit(["/usr/local/bin/k0s", "controller"]), worker: undefined };
            assert.equal(findChangedNodeName({ units: plain, hostName: "other" }, "c3"), undefined);
            assert.equal(findChangedNodeName({ units: c3.units, hostName: "Other" }, "c3"), "other");
        });
    });

    describe("of a node whose address leads to another machine", () => {
        const elsewhere = (name: "c3" | "w1", change: Partial<ClusterFacts>) => {
            const host = blankHost(name, { machineId: "new", addresses: ["10.0.0.99"] });
            return planNodeRepair(situation(name, host, change));
        };
        const gone = { nodes: others, members: [member("c1"), member("c2")], etcdMembers: [] };
        const dead = { ...notReady("w1", 1), heartbeats: {} };

        it("fails while the old machine is alive, suggests `triggers`, and rechecks for a minute", () => {
            for (const [name, change, words] of [
                ["w1", {}, /the previous machine is alive: the kubelet of Node w1 renews its Lease/],
                ["c3", { nodes: others }, /the previous machine is alive: its etcd member c3 is healthy/],
                [
                    "w1",
                    { heartbeats: { w1: NOW - 21_000 } },
                    /the previous machine may be alive: the kubelet of Node \w+ is not yet confirmed to have stopped/,
                ],
                [
                    "w1",
                    { heartbeats: {} },
                    /the previous machine may be alive: the kubelet of Node \w+ is not yet confirmed to have stopped/,
                ],
                [
                    "w1",
                    { nodes: [...others, annotated("w1", { machineId: "" })] },
                    /the previous machine is alive: the kubelet/,
                ],
                ["w1", { ...notReady("w1", 1), heartbeats: { w1: NOW - 59_000 } }, /the previous machine may be alive/],
            ] as const) {
                const { action, topic, drift, advice, shouldRecheck, recheckSeconds } = elsewhere(name, change);
                assert.deepEqual([action, topic, shouldRecheck, recheckSeconds], ["fail", "living-node", true, 60]);
                assert.match(messagesOf(drift).join("; "), words);
                assert.match(advice ?? "", /`triggers`/);
            }
        });

        it("rebuilds the node once the old machine is dead, or if a successor only shares its name", () => {
            assert.equal(elsewhere("w1", dead).action, "rebuild");
            assert.equal(elsewhere("w1", { ...dead, heartbeats: { w1: NOW - 60_000 } }).action, "rebuild");
            assert.equal(elsewhere("c3", gone).action, "rebuild");
            assert.equal(
                elsewhere("w1", { nodes: [...others, annotated("w1", { machineId: "third" })] }).action,
                "rebuild",
            );
        });
    });

    it("restores only the program's labels", () => {
        const labels = { zone: "a", disk: "ssd" };
        const labelled = (found: Record<string, string>) => ({
            nodes: [...others, annotated("w1", { labels: found })],
        });
        const found = planNodeRepair({ ...situation("w1", w1, labelled({ zone: "b", theirs: "x" })), labels });
        assert.deepEqual(messagesOf(found.drift), [
            'label zone of Node w1 is "b", not "a"',
            "label disk of Node w1 is missing",
        ]);
        assert.equal(found.action, "adopt");
        const same = planNodeRepair({ ...situation("w1", w1, labelled({ ...labels, theirs: "x" })), labels });
        assert.deepEqual([same.action, same.drift], ["nothing", []]);
    });

    it("does not start a controller whose member ID differs from the state", () => {
        const stoppedC3 = situation("c3", stopped(c3), {});
        const known = { ...stoppedC3, state: { ...stoppedC3.state, memberId: "f03" } };
        assert.equal(planNodeRepair(known).action, "start");
        assert.equal(planNodeRepair({ ...known, state: { ...known.state, memberId: "bad" } }).action, "fail");
    });
});
