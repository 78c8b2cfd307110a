import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { LEAVE_ANNOTATION } from "../../../provider/decide/etcd/etcd-verdict";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../../provider/decide/host/names";
import { planAdd } from "../../../provider/decide/plans/plan";
import type { ClusterFacts, NodeObject } from "../../../provider/model/cluster";
import {
    blankHost,
    cluster,
    controlNode,
    controllerHost,
    etcdMember,
    marker,
    member,
    memberId,
    node,
    OWNER,
    TOKEN,
    workerHost,
} from "../build";
import { inputs, twoControllers, controller, worker, added, refused } from "../situations";

describe("planning an add", () => {
    it("joins a blank host", () => {
        assert.deepEqual(added(controller()).steps, { kind: "join", cleanStaleObject: false });
        assert.deepEqual(added(worker()).steps, { kind: "join", cleanStaleObject: false });
    });

    it("adopts a healthy node", () => {
        const unmarkedHost = { ...controllerHost("c3"), marker: undefined };
        const plan = added(controller({ host: unmarkedHost, cluster: cluster() }));
        assert.equal(plan.steps.kind, "adopt");
        assert.equal(plan.ownership.decision, "adopt");
    });

    it("refuses a join only for a new resource that requires adoption", () => {
        const required = { inputs: { ...inputs, adopt: "required" }, isNew: true } as const;
        for (const situation of [controller(required), worker(required)]) {
            const { what, advice } = refused(planAdd(situation));
            assert.match(what, /not a node of this cluster yet, and adopt is "required"/);
            assert.match(advice ?? "", /adopt: "unmarked"/);
        }
        const host = { ...controllerHost("c3"), marker: undefined };
        assert.equal(added(controller({ ...required, host, cluster: cluster() })).steps.kind, "adopt");
        // The second half of a rebuild.
        assert.equal(added(controller({ inputs: required.inputs })).steps.kind, "join");
    });

    it("restarts a node that never registered, not one that is registered under another name", () => {
        const facts = (name: string): ClusterFacts => ({
            ...cluster(),
            nodes: [node(name, { addresses: ["10.0.0.4"] })],
        });
        const host = { ...workerHost("w1"), addresses: ["10.0.0.4"], machineId: node("w7").machineId };
        assert.equal(added(worker({ host, cluster: { ...cluster(), nodes: [] } })).steps.kind, "restart");
        const refusal = refused(planAdd(worker({ host, cluster: facts("w7") })));
        assert.equal(refusal.what, "this machine is Node w7, not w1");
        assert.equal(refusal.topic, "name-taken");
        // A copied disk has the same machine id, at another address.
        const copied = { ...facts("w7"), nodes: [node("w7", { addresses: ["10.0.0.9"] })] };
        assert.equal(added(worker({ host, cluster: copied })).steps.kind, "restart");
    });

    it("first deletes the stale EtcdMember of a member that pulumi-mke removed", () => {
        const stale = etcdMember("c3", { leave: true, joined: "False", annotations: { [LEAVE_ANNOTATION]: "f03" } });
        const facts = { ...twoControllers, etcdMembers: [...twoControllers.etcdMembers, stale] };
        const plan = added(controller({ cluster: facts }));
        assert.deepEqual(plan.steps, { kind: "join", cleanStaleObject: true });
        assert.equal(plan.verdict?.object?.name, "c3");
    });

    it("checks the role before anything else", () => {
        const refusal = refused(planAdd(worker({ host: controllerHost("c3"), cluster: cluster() })));
        assert.equal(refusal.topic, "wrong-role");
        assert.match(refusal.advice ?? "", /use MkeControllerNode with role: "controller\+worker"/);
    });

    it("refuses a host whose own etcd serves another cluster, or one without the helper", () => {
        const facts = { host: controllerHost("c3"), cluster: cluster() };
        const other = { clusterId: 1n, memberIds: [memberId("c1")] };
        const apart = { clusterId: 0xabcn, memberIds: [memberId("c3")] };
        const refusals = [other, apart].map((targetEtcd) => refused(planAdd(controller({ ...facts, targetEtcd }))));
        assert.deepEqual(
            refusals.map(({ topic }) => topic),
            ["second-cluster", "second-cluster"],
        );
        // The helper may have left etcd between the two questions; it never gets another cluster by that.
        assert.deepEqual(
            refusals.map(({ shouldRecheck }) => shouldRecheck),
            [false, true],
        );
        const same = { clusterId: 0xabcn, memberIds: [memberId("c1"), memberId("c3")] };
        assert.equal(added(controller({ ...facts, targetEtcd: same })).steps.kind, "adopt");
    });

    it("leaves it to the matrix to refuse another cluster's host by its CA", () => {
        const host = controllerHost("c3", { ca: { pki: "sha256:other", kubelet: undefined, unreadable: false } });
        const targetEtcd = { clusterId: 1n, memberIds: [1n] };
        const refusal = refused(planAdd(controller({ host, cluster: twoControllers, targetEtcd })));
        assert.equal(refusal.matrixCell?.scenario, 5);
        assert.equal(refusal.what, "cannot add the node: the host runs k0s in another cluster");
        assert.equal(refusal.topic, "foreign-cluster");
    });

    it("refuses a host whose etcd hangs, because its cluster is unknown", () => {
        const members = [member("c1"), member("c2"), member("c3", { health: "unhealthy" })];
        const facts = { host: controllerHost("c3"), targetEtcd: { queryFailure: "x" } };
        const refusal = refused(planAdd(controller({ ...facts, cluster: cluster({ members }) })));
        assert.equal(refusal.topic, "broken-installation");
        assert.equal(refusal.shouldRecheck, true);
        assert.equal(added(controller({ ...facts, cluster: cluster() })).steps.kind, "adopt");
    });

    it("refuses a wiped host whose member still counts, and describes the host and its membership", () => {
        const refusal = refused(planAdd(controller({ cluster: cluster() })));
        assert.deepEqual(refusal.matrixCell, { scenario: 1, verdict: "VerdictHealthy" });
        assert.equal(refusal.what, "cannot add the node: k0s is not installed on the host; etcd lists it as a member");
        assert.equal(refusal.topic, "member-on-wiped-host");
        assert.ok(refusal.evidence.includes("etcd lists a voter c3 at 10.0.0.3 (f03)"));
    });

    it("refuses another owner's node and machine, unless it is to be taken over", () => {
        const theirs = { marker: marker("c3", "controller", { owner: "organization/other/dev/x", token: "x" }) };
        const ready = controller({ host: controllerHost("c3", theirs), cluster: cluster() });
        assert.equal(refused(planAdd(ready)).topic, "other-owner");
        assert.equal(refused(planAdd(controller({ host: blankHost("c3", theirs) }))).topic, "other-owner");
        assert.match(refused(planAdd(ready)).advice ?? "", /^To move the node to this stack/);
        const ours = { marker: marker("c3", "controller", { owner: "organization/project/dev/x", token: "x" }) };
        const renamed = refused(planAdd(controller({ host: controllerHost("c3", ours), cluster: cluster() })));
        assert.match(renamed.advice ?? "", /aliases: \[\{ name: "x" \}\]/);
        const takeOver = { ...inputs, adopt: "takeOver" } as const;
        assert.equal(added({ ...ready, inputs: takeOver }).ownership.decision, "take-over");
    });

    it("adopts nothing where adopt is never, and still joins a blank host", () => {
        const never = { ...inputs, adopt: "never" } as const;
        const host = { ...controllerHost("c3"), marker: undefined };
        assert.equal(refused(planAdd(controller({ host, cluster: cluster(), inputs: never }))).topic, "other-owner");
        assert.equal(added(controller({ inputs: never })).steps.kind, "join");
    });

    it("refuses a name that belongs to another machine", () => {
        const elsewhere = { addresses: ["10.9.9.9"] };
        const facts = (change: Partial<ClusterFacts>) =>
            refused(planAdd(controller({ cluster: { ...twoControllers, ...change } })));
        assert.equal(facts({ nodes: [node("c3", { ...elsewhere, machineId: "x" })] }).topic, "name-taken");
        assert.equal(facts({ controlNodes: [controlNode("c3", elsewhere)] }).topic, "name-taken");
        assert.equal(facts({ etcdMembers: [etcdMember("c3", { peerAddress: "10.9.9.9" })] }).topic, "name-taken");
    });

    it("refuses a host with unmanaged files in the directories that a removal would empty", () => {
        const { data } = blankHost("c3");
        for (const [change, found] of [
            [{ foreignEntries: ["mine"] }, "/var/lib/k0s holds mine"],
            [{ foreignKubeletEntries: ["config.json"] }, "kubeletRootDir holds config.json"],
        ] as const) {
            const refusal = refused(planAdd(controller({ host: blankHost("c3", { data: { ...data, ...change } }) })));
            assert.equal(refusal.topic, "directories");
            assert.deepEqual(refusal.evidence, [found]);
        }
    });

    it("refuses to join while a Node of its name and address is Ready on another machine", () => {
        const nodes = [node("w1", { machineId: "older" })];
        const refusal = refused(planAdd(worker({ cluster: { ...twoControllers, nodes } })));
        assert.equal(refusal.topic, "name-taken");
        assert.equal(refusal.shouldRecheck, true);
        const gone = [node("w1", { machineId: "older", ready: false })];
        assert.equal(added(worker({ cluster: { ...twoControllers, nodes: gone } })).steps.kind, "join");
    });

    it("refuses a host name that is not a valid Node name", () => {
        for (const hostName of ["my_host", "", "w1/../../leases/x", "w1."]) {
            const host = blankHost("w1", { hostName });
            const { what, advice } = refused(planAdd(worker({ host, nodeName: hostName })));
            assert.match(what, /^the name ".*" is not a valid Kubernetes node name$/);
            assert.match(advice ?? "", /hostnamectl set-hostname/);
            assert.equal(added(worker({ host, nodeName: "w1" })).steps.kind, "join");
            const named = { host: blankHost("c3", { hostName }), nodeName: "c3" };
            assert.match(
                refused(planAdd(controller(named))).what,
                /not a valid Kubernetes node name$/,
                "its EtcdMember is called as the host is",
            );
        }
    });

    it("refuses a clone of a cluster node under any name, until the original is gone", () => {
        const host = blankHost("w1", { machineId: node("w7").machineId });
        const facts = (change: Partial<NodeObject>, helper = {}): ClusterFacts => ({
            ...twoControllers,
            helperController: { ...twoControllers.helperController, ...helper },
            nodes: [...twoControllers.nodes, node("w7", change)],
        });
        const refusal = refused(planAdd(worker({ host, cluster: facts({}) })));
        assert.equal(refusal.what, "the host has the same machine ID as w7: their disks were probably cloned");
        assert.deepEqual([refusal.topic, refusal.shouldRecheck], ["other-machine", true]);
        const { machineId } = host;
        assert.match(
            refused(planAdd(worker({ host, cluster: facts({ ready: false }, { machineId }) }))).what,
            /cloned/,
        );
        // The same machine, which had another name before.
        const moved = [facts({ ready: false }), facts({ addresses: host.addresses })];
        for (const cluster of moved) assert.equal(added(worker({ host, cluster })).steps.kind, "join");
        const none = blankHost("w1", { machineId: "" });
        assert.equal(added(worker({ host: none, cluster: facts({ machineId: "" }) })).steps.kind, "join");
    });

    it("refuses a clone with the name and machine ID of its original", () => {
        for (const ready of [true, false]) {
            const nodes = [node("w1", { addresses: ["10.9.9.9"], ready })];
            const refusal = refused(planAdd(worker({ cluster: { ...twoControllers, nodes } })));
            assert.equal(refusal.topic, "name-taken");
            assert.deepEqual(refusal.evidence, ["Node w1 belongs to the machine at 10.9.9.9"]);
        }
        // One that has not told its address may be this machine's own, and so is one of ours whose machine moved.
        const moved = {
            addresses: ["10.9.9.9"],
            annotations: { [TOKEN_ANNOTATION]: TOKEN, [OWNER_ANNOTATION]: OWNER },
        };
        for (const change of [{ addresses: [] }, moved]) {
            const nodes = [node("w1", { ...change, ready: false })];
            assert.equal(added(worker({ cluster: { ...twoControllers, nodes } })).steps.kind, "join");
        }
    });

    it("refuses a controller if the cluster is degraded or has reached maxControllers", () => {
        const [c1] = twoControllers.members;
        assert.ok(c1);
        const sick = { ...twoControllers, members: [c1, member("c2", { health: "unhealthy" })] };
        assert.equal(refused(planAdd(controller({ cluster: sick }))).topic, "quorum");
        const above = refused(planAdd(controller({ inputs: { ...inputs, maxControllers: 2 } })));
        assert.equal(above.topic, "quorum");
        assert.match(above.advice ?? "", /raise `cluster\.maxControllers`/);
        assert.equal(added(worker({ cluster: sick })).steps.kind, "join");
    });

    it("reports an unstarted ghost member with its address, ID and runbook section", () => {
        const ghost = member("c9", { id: 0xbb8bn, name: "", health: "unhealthy" });
        const facts = { ...twoControllers, members: [...twoControllers.members, ghost] };
        const refusal = refused(planAdd(controller({ cluster: facts })));
        assert.equal(refusal.topic, "ghost-member");
        assert.match(refusal.what, /10\.0\.0\.9 \(bb8b\) was added and never started/);
    });
});
