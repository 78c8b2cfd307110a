import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { LeaseObject, PodObject } from "../../provider/adapters/kube";
import { parseRemovedControllers } from "../../provider/cluster/removed-controllers";
import { BRIDGE, cluster, controllerHost, etcdMember, member, memberId, node, NOW, record } from "../decide/build";
import { callsStartingWith } from "../world/support/fake-calls";
import { type OperationFixture, type OperationFixtureOptions, stagesOf } from "../world/support/fake-operation";
import { DELETED, LEASE, leave, leaving, NODE, OBJECT, removeC3, RESET } from "./leaving";
import { HAPPY_CONTROLLER, LEFT_ALREADY } from "./scenes";

/** What was changed anywhere, and what was proven between. */
const steps = ({ calls }: OperationFixture): string[] =>
    calls.filter((call) =>
        /^lock|Marker|setUnsch|service |patch|delete|removeMember|moveLeader|reset|cleanUp/.test(call),
    );

const RECORDED = ["lock record remove", "c3 writeMarker controller remove"];
const DRAINED = ["kube setUnschedulable c3 true"];
const STOPPED = ["c3 service disable controller", "c3 service end controller"];
const ANNOTATED = "kube patchEtcdMember c3 uid-etcdmember-c3 annotated";
const ASKED = "kube patchEtcdMember c3 uid-etcdmember-c3 leave=true";
const ENDING: PodObject = {
    ...{ namespace: "shop", name: "db", uid: "uid-db", phase: "Running", ownerKind: "StatefulSet" },
    ...{ mirror: false, deleting: true, finalizers: [] },
};
/** Each deletion and each change of the host needs the lock. */
const UNDER_LOCK = [
    "lock assertHeld",
    NODE,
    "kube deleteControlNode c3 uid-controlnode-c3",
    "lock assertHeld",
    LEASE,
    "lock assertHeld",
    "c3 reset /var/lib/k0s",
    "lock assertHeld",
    ...RESET.slice(1),
];

describe("removing a controller", () => {
    it("drains, leaves, stops, deletes its records, resets and verifies, in this order", async () => {
        const world = leaving();
        await removeC3(world);
        assert.deepEqual(stagesOf(world), [
            "comparing versions",
            "checking the cluster",
            "checking for losses",
            "pre-operation backup",
            "recording the operation",
            "handing over manifests",
            "noting the workloads",
            "cordoning",
            "draining",
            "waiting for volumes to detach",
            "moving etcd leadership",
            "leaving etcd",
            "deleting the EtcdMember",
            "stopping k0s",
            "deleting the Node",
            "deleting the ControlNode",
            "deleting the controller's lease",
            "moving backups",
            "resetting",
            "cleaning folders",
            "verifying etcd",
            "recording the removal",
            "post-operation backup",
        ]);
        const taken = steps(world);
        assert.ok(taken.indexOf(OBJECT) > taken.indexOf("lock setLeaseDuration 60") + 1);
        assert.deepEqual(taken.toSpliced(taken.indexOf(OBJECT), 1), [
            ...RECORDED,
            ...DRAINED,
            "lock assertHeld",
            "lock setLeaseDuration 900",
            "lock assertHeld",
            "lock assertHeld",
            ASKED,
            "lock assertHeld",
            ...STOPPED,
            "lock setLeaseDuration 60",
            // One for the EtcdMember, which is deleted beside the rest.
            "lock assertHeld",
            ...UNDER_LOCK,
        ]);
    });

    it("records which member is to go", async () => {
        const removing: (string | undefined)[] = [];
        const world = leaving({ lock: { record: async (written) => void removing.push(written.removing) } });
        await removeC3(world);
        assert.deepEqual(removing, ["f03"]);
    });

    it("has the machine wait for nobody once etcd has spoken, and deletes the EtcdMember only once k0s has marked it", async () => {
        const world: OperationFixture = leaving({
            kube: {
                etcdMembers: async () => [
                    etcdMember("c3", { joined: world.calls.includes("c3 removeMarker") ? "False" : "True" }),
                ],
            },
        });
        await removeC3(world);
        assert.deepEqual(callsStartingWith(world.calls, "c3 removeMarker", OBJECT), ["c3 removeMarker", OBJECT]);
    });

    it("leaves etcd before it drains a broken host", async () => {
        const world = leaving();
        await removeC3(world, { steps: { ...HAPPY_CONTROLLER, order: "leave-first" } });
        const order = steps(world).filter((call) => [ASKED, STOPPED[1], DRAINED[0]].includes(call));
        assert.deepEqual(order, [ASKED, STOPPED[1], DRAINED[0]]);
    });

    it("leaves by ID before the rest of the drain where the kubelet of a host that nobody reaches ends meanwhile", async () => {
        const renewed = (age: number): LeaseObject =>
            ({ renewTime: new Date(NOW - age).toISOString() }) as Partial<LeaseObject> as LeaseObject;
        const drained = async (
            seen: readonly (LeaseObject | undefined)[],
            options: OperationFixtureOptions = {},
        ): Promise<OperationFixture> => {
            const left = [...seen];
            const world: OperationFixture = leaving({
                ...options,
                kube: {
                    lease: async (namespace) =>
                        namespace === "kube-node-lease" ? left.shift() : world.operation.heldLock.lease,
                    podsOn: async () => (left.length > 0 ? [ENDING] : []),
                },
            });
            await removeC3(world, { host: undefined });
            return world;
        };
        const order = (world: OperationFixture): string[] =>
            stagesOf(world).filter((one) => /^(draining|leaving etcd)$/.test(one));
        for (const lease of [renewed(41_000), undefined]) {
            const ended = await drained([renewed(40_000), lease]);
            assert.deepEqual(order(ended), ["draining", "leaving etcd", "draining"]);
            assert.ok(ended.calls.includes("etcd removeMember f03"));
        }
        const alive = await drained([renewed(0), renewed(40_000)]);
        assert.deepEqual(order(alive), ["draining", "leaving etcd"]);
        assert.deepEqual(callsStartingWith(alive.calls, "etcd removeMember"), []);
        // One that was not heard before the drain either has not ended in it.
        const unheard = await drained([], { cluster: cluster({ heartbeats: {} }) });
        assert.deepEqual(order(unheard), ["draining", "leaving etcd"]);
    });

    it("asks for no kubelet's Lease where the host answers, which tells more", async () => {
        const asked: string[] = [];
        const world: OperationFixture = leaving({
            kube: {
                lease: async (namespace, name) => {
                    asked.push(`${namespace}/${name}`);
                    return namespace === "kube-node-lease" ? undefined : world.operation.heldLock.lease;
                },
            },
        });
        await removeC3(world);
        assert.ok(!asked.includes("kube-node-lease/c3"));
        assert.deepEqual(callsStartingWith(world.calls, "etcd removeMember"), []);
    });

    it("moves leadership away before it leaves", async () => {
        const world = leaving({ cluster: cluster({ leaderId: memberId("c3") }) });
        await removeC3(world);
        const [moved, asked] = steps(world).filter((call) => /moveLeader|patch/.test(call));
        assert.deepEqual([moved, asked], ["etcd of c3 moveLeader f01", ASKED]);
    });

    for (const [which, change] of [
        ["whose etcd is not healthy", { member: member("c3", { health: "unhealthy" }) }],
        ["that is a learner", { member: member("c3", { learner: true }) }],
        ["whose host is not touched", { host: undefined }],
    ] as const) {
        it(`asks a member ${which} for no leadership`, async () => {
            const world = leaving();
            await removeC3(world, change);
            assert.ok(!stagesOf(world).includes("moving etcd leadership"));
        });
    }

    it("goes by ID where the decision says so, and where there is no object to ask", async () => {
        const byId = leaving();
        await removeC3(byId, { leaveMethod: "member-remove" });
        assert.deepEqual(callsStartingWith(byId.calls, "etcd removeMember", "kube patch"), [
            ANNOTATED,
            "etcd removeMember f03",
            ASKED,
        ]);
        const noObject = leaving();
        noObject.kube.etcdMembers = noObject.kube.etcdMembers.filter(({ name }) => name !== "c3");
        await removeC3(noObject, { etcdMember: undefined });
        assert.deepEqual(callsStartingWith(noObject.calls, "etcd removeMember", "kube patch"), [
            "etcd removeMember f03",
        ]);
        assert.deepEqual(callsStartingWith(noObject.calls, OBJECT), []);
    });

    it("only waits for a leave that was asked for before", async () => {
        const world = leaving();
        leave(world);
        await removeC3(world, { steps: { ...HAPPY_CONTROLLER, leave: "wait-left" } });
        assert.ok(stagesOf(world).includes("waiting for the member to leave"));
        assert.deepEqual(callsStartingWith(world.calls, "etcd removeMember", "kube patch"), []);
    });

    it("asks nothing of etcd where there is no member", async () => {
        const world = leaving({ cluster: cluster({ members: ["c1", "c2"].map((name) => member(name)) }) });
        leave(world);
        await removeC3(world, { member: undefined, steps: LEFT_ALREADY });
        assert.deepEqual(callsStartingWith(world.calls, "etcd removeMember", "kube patch", "etcd move"), []);
        // The object goes first: it tells of a member that is no more, whatever comes of the rest.
        const gone = steps(world);
        assert.ok(gone.indexOf(OBJECT) < gone.indexOf(DRAINED[0] ?? ""));
        assert.deepEqual(gone.slice(-UNDER_LOCK.length), UNDER_LOCK);
    });

    const NAMES = ["c1", "c2", "c3", "c4", "c5"];
    const DEAD = ["c3", "c4"];
    /** Their kubelets are gone for longer than a Node may flap; c4 has a Node as long as nobody removes it. */
    const twoDead = (members = NAMES): OperationFixtureOptions => ({
        cluster: cluster(
            {
                members: members.map((name) => member(name, DEAD.includes(name) ? { health: "unhealthy" } : {})),
                nodes: NAMES.map((name) => node(name, { ready: !DEAD.includes(name) })),
            },
            NAMES,
        ),
    });

    it("takes out a dead controller while another one is dead, too", async () => {
        const world = leaving(twoDead());
        const { members } = world.operation.clusterFacts;
        const dead = members.find(({ name }) => name === "c3");
        await removeC3(world, { member: dead, leaveMethod: "member-remove", host: undefined });
        assert.deepEqual(callsStartingWith(world.calls, "etcd removeMember", NODE), ["etcd removeMember f03", NODE]);
    });

    it("finishes what an interrupted run began while another one is dead, but nothing else", async () => {
        const left = NAMES.filter((name) => name !== "c3");
        const begun = {
            member: undefined,
            steps: LEFT_ALREADY,
            resumedOperation: record("remove", { removing: "f03" }),
        };
        const world = leaving(twoDead(left));
        leave(world);
        await removeC3(world, begun);
        assert.deepEqual(callsStartingWith(world.calls, NODE), [NODE]);
        const unexplained = leaving(twoDead(left));
        await assert.rejects(removeC3(unexplained, { member: undefined, steps: LEFT_ALREADY }), {
            topic: "unhealthy-bystander",
        });
    });

    it("finishes what an interrupted run began whatever is wrong elsewhere, and says where that is only half of the truth", async () => {
        const members = ["c1", "c2"].map((name) => member(name));
        const nodes = [...cluster().nodes, node("w9", { ready: false })];
        const options = { cluster: cluster({ members, nodes }), wasAlreadyChanged: true };
        const begun = {
            member: undefined,
            steps: LEFT_ALREADY,
            resumedOperation: record("remove", { removing: "f03" }),
        };
        const world = leaving(options);
        leave(world);
        await removeC3(world, begun);
        assert.deepEqual(callsStartingWith(world.calls, NODE), [NODE]);
        // A rest that is not of our own removal, and another member's.
        const others = {
            ...record("remove", { removing: "f03" }),
            owner: "organization/other/dev/x",
            target: "10.0.0.3",
        };
        const unexplained = leaving(options);
        Object.assign(unexplained.operation.heldLock, { unfinishedOperation: others });
        await assert.rejects(
            removeC3(unexplained, { member: undefined, steps: LEFT_ALREADY }),
            /Node w9 is NotReady\nNothing more was changed on this node\.\nRepair this first/,
        );
        const first = leaving({ cluster: cluster({ nodes }) });
        await assert.rejects(
            removeC3(first),
            /Node w9 is NotReady\nNothing was changed on this node\.\nRepair this first/,
        );
    });

    it("goes on with what follows a change of members, and still says which, however often it is interrupted", async () => {
        const removing: (string | undefined)[] = [];
        const found = { ...record("remove", { removing: "f03" }), target: "10.0.0.3" };
        const world = leaving({
            cluster: cluster({ members: ["c1", "c2"].map((name) => member(name)) }),
            lock: { record: async (written) => void removing.push(written.removing) },
        });
        const { owner } = world.operation.inputs;
        Object.assign(world.operation.heldLock, { unfinishedOperation: { ...found, owner } });
        leave(world);
        await removeC3(world, { member: undefined, etcdMember: undefined, steps: LEFT_ALREADY, host: undefined });
        assert.deepEqual(removing, ["f03"]);
        assert.equal(stagesOf(world).at(-1), "post-operation backup");
    });

    it("leaves the lease of another controller alone that has its name by now", async () => {
        const namesake = member("c9", { name: "c3" });
        const facts = cluster({ nodes: [...cluster().nodes, node("c9")] });
        const world = leaving({ cluster: { ...facts, members: [...facts.members, namesake] } });
        await removeC3(world);
        assert.deepEqual(
            callsStartingWith(world.calls, "kube delete"),
            DELETED.filter((call) => call !== LEASE),
        );
    });

    it("is noted with its machine, and without the addresses that the survivor's machine has too", async () => {
        const earlier = {
            addresses: ["10.0.0.2", BRIDGE],
            memberId: "f02",
            etcdClusterId: "abc",
            machineId: "machine-c2",
        };
        const hostFacts = controllerHost("c3", { addresses: ["10.0.0.3", BRIDGE, "192.168.0.3"] });
        const world = leaving({ hostFacts });
        world.kube.annotations = { "pulumi-mke/removed-controllers": JSON.stringify([earlier]) };
        await removeC3(world);
        const later = {
            addresses: ["10.0.0.3", "192.168.0.3"],
            machineId: "machine-c3",
            memberId: "f03",
            etcdClusterId: "abc",
        };
        assert.deepEqual(parseRemovedControllers(world.kube.annotations ?? {}), [earlier, later]);
    });

    it("does only the cluster's side without a host", async () => {
        const world = leaving();
        await removeC3(world, { host: undefined });
        assert.deepEqual(callsStartingWith(world.calls, "c3"), []);
        assert.deepEqual([...callsStartingWith(world.calls, "kube delete")].sort(), [...DELETED].sort());
        assert.deepEqual(stagesOf(world).slice(-3), [
            "verifying etcd",
            "recording the removal",
            "post-operation backup",
        ]);
        const removed = JSON.stringify([{ addresses: ["10.0.0.3"], memberId: "f03", etcdClusterId: "abc" }]);
        const noted = JSON.stringify({ "pulumi-mke/removed-controllers": removed });
        assert.deepEqual(callsStartingWith(world.calls, "kube annotateCluster"), [`kube annotateCluster ${noted}`]);
    });
});
