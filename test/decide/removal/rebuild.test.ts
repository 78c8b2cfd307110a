import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isInterruptedClusterDestroy, planAfterClusterDestroy } from "../../../provider/decide/removal/last-controller";
import { planRebuild } from "../../../provider/decide/removal/rebuild";
import type { HostFacts } from "../../../provider/model/host";
import {
    address,
    blankHost,
    CA,
    CLUSTER_ID,
    cluster,
    controllerHost,
    etcdMember,
    marker,
    member,
    memberId,
    record,
    stopped,
    TOKEN,
} from "../build";
import { leaving, refused } from "../situations";

const again = { nodeName: "c3", peerAddress: address("c3") };
const ghost = cluster({ members: [member("c1"), member("c2"), member("c3", { health: "unhealthy" })] });

function rebuild(host: HostFacts, change: Parameters<typeof leaving>[0] = {}): ReturnType<typeof planRebuild> {
    return planRebuild({ ...leaving({ cluster: ghost, ...change }), host }, again);
}

describe("planning a rebuild", () => {
    it("removes the dead member of a machine that was replaced, and touches nothing on the new one", () => {
        const plan = rebuild(blankHost("c3", { machineId: "machine-new" }));
        assert.ok(plan.kind === "remove");
        assert.deepEqual([plan.member?.id, plan.touchesHost, plan.steps.hostCleanup], [memberId("c3"), false, "none"]);
        assert.equal(plan.leaveMethod, "member-remove");
    });

    it("resets an owned machine before it rejoins", () => {
        const host = { ...stopped(controllerHost("c3")), data: { ...blankHost("c3").data, exists: true, pki: true } };
        const plan = rebuild(host);
        assert.ok(plan.kind === "remove");
        assert.deepEqual([plan.touchesHost, plan.steps.hostCleanup], [true, "reset"]);
    });

    it("is refused if the host's etcd directory is custom or unknown", () => {
        const lost = stopped(controllerHost("c3"));
        const keeping = (etcdDirectories: readonly string[] | undefined, machineId = lost.machineId): HostFacts => ({
            ...{ ...lost, machineId },
            data: { ...lost.data, etcdDatabase: false, etcdMember: false, etcdDirectories },
        });
        assert.equal(rebuild(keeping([])).kind, "remove");
        const refusal = refused(rebuild(keeping(["/srv/etcd"])));
        assert.match(refusal.what, /^it cannot be rebuilt: its k0s\.yaml places the etcd data in \/srv\/etcd$/);
        assert.match(refusal.advice ?? "", /systemctl start k0scontroller/);
        assert.match(refused(rebuild(keeping(undefined))).what, /k0s\.yaml cannot be read/);
        const blank = { ...blankHost("c3").data, etcdDirectories: ["/srv/etcd"] };
        assert.equal(rebuild(blankHost("c3", { machineId: "machine-new", data: blank })).kind, "remove");
    });

    it("is refused where etcd could not add a member afterwards", () => {
        const members = [...ghost.members, member("c4", { health: "unhealthy" }), member("c5")];
        const names = ["c1", "c2", "c3", "c4", "c5"];
        const facts = cluster({ members, etcdMembers: names.map((name) => etcdMember(name)) }, names);
        assert.match(refused(rebuild(blankHost("c3"), { cluster: facts })).what, /^it cannot be added again: 3 of 4/);
    });

    it("is refused if the removal lacks quorum", () => {
        const two = cluster({ members: [member("c1"), member("c3", { health: "unhealthy" })] }, ["c1", "c3"]);
        assert.equal(refused(rebuild(blankHost("c3"), { cluster: two })).topic, "quorum");
    });

    it("is refused if the host cannot be reset because its etcd's cluster is unknown", () => {
        const refusal = refused(rebuild(controllerHost("c3"), { targetEtcd: { queryFailure: "no answer" } }));
        assert.match(refusal.what, /^it cannot be (added again|rebuilt): /);
        assert.equal(rebuild(controllerHost("c3")).kind, "remove");
    });

    it("is refused if the new machine's name is taken", () => {
        const host = blankHost("c3", { machineId: "machine-new" });
        const plan = planRebuild({ ...leaving({ cluster: ghost }), host }, { ...again, nodeName: "c2" });
        assert.equal(refused(plan).topic, "name-taken");
    });
});

describe("a destroyed cluster", () => {
    const known = { clusterId: CLUSTER_ID, machineId: "machine-c3", token: TOKEN };
    const operation = record("remove", { endsCluster: true });
    const host = (change: Partial<HostFacts> = {}): HostFacts => ({
        ...stopped(controllerHost("c3", { marker: marker("c3", "controller", { operation }) })),
        ...change,
    });

    it("is recognised by the marker on a controller that can no longer start", () => {
        assert.equal(
            isInterruptedClusterDestroy(host({ units: { controller: undefined, worker: undefined } }), known),
            true,
        );
        assert.equal(isInterruptedClusterDestroy(blankHost("c3", { marker: host().marker }), known), true);
    });

    it("is not inferred from a marker of another operation, token, cluster or machine, or while k0s runs", () => {
        assert.equal(isInterruptedClusterDestroy(host({ marker: marker("c3", "controller") }), known), false);
        const plain = marker("c3", "controller", { operation: record("remove") });
        assert.equal(isInterruptedClusterDestroy(host({ marker: plain }), known), false);
        assert.equal(isInterruptedClusterDestroy(host(), { ...known, token: "another" }), false);
        assert.equal(isInterruptedClusterDestroy(host(), { ...known, clusterId: "another" }), false);
        assert.equal(isInterruptedClusterDestroy(host({ machineId: "another" }), known), false);
        assert.equal(isInterruptedClusterDestroy(host({ isDaemonLockHeld: true }), known), false);
        const running = controllerHost("c3", { marker: host().marker });
        assert.equal(isInterruptedClusterDestroy(running, known), false);
    });

    it("is not inferred if the controller can still start", () => {
        const data = { ...host().data, etcdIds: { memberId: 0xf03n, clusterId: 0xabcn } };
        const state = { ...known, memberId: "f03", caFingerprint: CA };
        assert.equal(isInterruptedClusterDestroy(host({ data }), state), false);
        assert.equal(isInterruptedClusterDestroy(host({ data: { ...data, etcdDatabase: false } }), state), true);
    });

    it("has its host reset only if ownership is proven and k0sctl holds no lock", () => {
        const ended = { ...known, caFingerprint: CA };
        const plan = (change: Partial<HostFacts>) =>
            planAfterClusterDestroy(host(change), { role: "controller" }, ended);
        assert.equal(plan({}).kind, "reset");
        assert.equal(plan({ marker: undefined, machineId: "another" }).kind, "leave-alone");
        const ca = { pki: "sha256:other", kubelet: undefined, unreadable: false };
        assert.equal(refused(plan({ ca })).topic, "foreign-cluster");
        assert.equal(refused(plan({ ca: { ...ca, pki: undefined, unreadable: true } })).topic, "foreign-cluster");
        assert.equal(refused(plan({ k0sctlLock: { holder: "laptop", ageSeconds: 3 } })).topic, "lock-held");
        const data = { ...host().data, foreignEntries: ["/var/lib/k0s/of-others"] };
        assert.equal(plan({ data }).kind, "reset");
    });
});
