import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { EngineGoneError } from "../../provider/basics/engine";
import { CommandError, RefusedError } from "../../provider/basics/errors";
import type { EtcdMemberObject } from "../../provider/model/cluster";
import { addController, resumeControllerJoin } from "../../provider/pipelines/add-controller";
import { blankHost, cluster, controllerHost, etcdMember, member, memberId } from "../decide/build";
import { callsStartingWith } from "../world/support/fake-calls";
import { memberListEntry } from "../world/support/fake-etcd";
import {
    fakeTargetServers,
    type OperationFixture,
    type OperationFixtureOptions,
    stagesOf,
} from "../world/support/fake-operation";
import { freePort } from "../world/support/server-process";
import { joining } from "./joining";

const two = cluster({}, ["c1", "c2"]);
const argv = process.argv;

afterEach(() => void (process.argv = argv));

const add = ({ operation }: OperationFixture, stale?: EtcdMemberObject): Promise<void> =>
    addController(operation, [operation.cluster.helperController], stale);

/** What was changed anywhere, and what was proven between. */
const steps = ({ calls }: OperationFixture): string[] =>
    calls
        .filter((call) => /^lock|(write|put|install|service|Token|annotate|label|patch|delete|remove)/.test(call))
        .filter((call) => !/serviceState/.test(call))
        .map((call) => call.replace(/ (--|\{).*$/, ""));

const CHECKS = ["pre-flight", "comparing versions", "checking the cluster", "checking reachability"];
const MATERIAL = ["copying manifests", "copying configuration files", "copying registry settings"];
const SETTLING = [
    "verifying the etcd cluster",
    "waiting for the API server",
    "waiting for the EtcdMember",
    "checking the controller's processes",
    "waiting for the Node",
    "un-cordoning",
    "verifying etcd",
    "post-operation backup",
    "marking the node",
];

describe("adding a controller", () => {
    it("checks, records, installs, joins, verifies and marks, in this order, and answers the member's ID", async () => {
        const world = joining();
        await add(world);
        assert.equal(world.operation.progress.memberId, memberId("c3"));
        assert.deepEqual(stagesOf(world), [
            ...CHECKS,
            "checking configuration files",
            "pre-operation backup",
            "recording the operation",
            ...MATERIAL,
            "staging k0s",
            "labelling for SELinux",
            "writing configuration",
            "installing k0s",
            "starting k0s",
            "joining etcd",
            ...SETTLING,
        ]);
    });

    it("asks for the source of its program before anything is written, and joins nothing without it", async () => {
        const { k0s } = joining().operation.inputs;
        const inputs = { k0s: { ...k0s, downloadUrl: "https://get.example.com/k0s" } };
        const world = joining({ inputs });
        await add(world);
        const stages = stagesOf(world);
        assert.equal(stages.indexOf("verifying the registry"), CHECKS.indexOf("comparing versions") + 1);
        const probePort = (): Promise<never> =>
            Promise.reject(new CommandError({ stage: "s", host: "c3", what: "no way" }));
        const without = joining({ inputs, target: { probePort } });
        await assert.rejects(add(without), /no way/);
        assert.deepEqual(steps(without), []);
    });

    it("records before its first change, proves lock and members before the start, and retires the token after the join", async () => {
        const world = joining();
        await add(world);
        assert.deepEqual(steps(world), [
            "lock record add",
            "c3 writeMarker controller add",
            "c3 putExecutable /usr/local/bin/k0s 3 ab12",
            "c3 writeFile /etc/k0s/k0s.yaml 600",
            "lock setLeaseDuration 900",
            "c1 createJoinToken controller",
            "c3 writeFile /etc/k0s/k0stoken 600",
            "c3 writeFile /etc/systemd/system/k0scontroller.service.d/pulumi-mke-join.conf 644",
            "c3 installService controller",
            "lock assertHeld",
            "lock assertHeld",
            "lock assertHeld",
            "c3 service enable controller",
            "c3 service start controller",
            "c1 invalidateJoinToken abcdef",
            "c3 writeFile /etc/k0s/k0stoken 600",
            "lock setLeaseDuration 60",
            "lock assertHeld",
            "lock assertHeld",
            "kube annotateNode c3",
            "c3 writeMarker controller settled",
        ]);
    });

    const failing: Readonly<Record<string, OperationFixtureOptions>> = {
        "pre-flight": { hostFacts: blankHost("c3", { cpus: 0 }) },
        "checking the cluster": { cluster: { ...two, members: [member("c1"), member("c2", { name: "" })] } },
        "checking reachability": { helper: { probePort: async () => "blocked" } },
    };
    for (const [stage, options] of Object.entries(failing)) {
        it(`writes nothing anywhere when ${stage} refuses`, async () => {
            const world = joining(options);
            await assert.rejects(add(world, etcdMember("c3", { joined: "False" })), RefusedError);
            assert.equal(stagesOf(world).at(-1), stage);
            assert.deepEqual(steps(world), []);
            assert.equal(world.operation.progress.hostChanged, false);
        });
    }

    it("deletes the object of an earlier member once all checks have passed", async () => {
        const stale = etcdMember("c3", { joined: "False", uid: "old", memberId: 0xe03n });
        const world = joining({ cluster: { ...two, etcdMembers: [...two.etcdMembers, stale] } });
        await add(world, stale);
        const stages = stagesOf(world);
        const at = stages.indexOf("deleting the stale EtcdMember");
        assert.deepEqual(stages.slice(at - 1, at + 2), [
            "checking configuration files",
            "deleting the stale EtcdMember",
            "pre-operation backup",
        ]);
        assert.deepEqual(callsStartingWith(world.calls, "kube deleteEtcdMember"), ["kube deleteEtcdMember c3 old"]);
    });

    it("does not start k0s when the members changed since the decision, and retires the token", async () => {
        const world: OperationFixture = joining({
            target: {
                installService: async () => {
                    world.etcd.members = [...world.etcd.members, memberListEntry(member("c9"))];
                },
            },
        });
        await assert.rejects(add(world), /the etcd members changed since the operation was planned/);
        assert.deepEqual(callsStartingWith(world.calls, "c3 service "), []);
        assert.deepEqual(callsStartingWith(world.calls, "c1 invalidate"), ["c1 invalidateJoinToken abcdef"]);
    });

    it("does not start k0s when a member is not healthy any more", async () => {
        let healthy = true;
        const world = joining({
            target: { installService: async () => void (healthy = false) },
            others: { isReady: async () => healthy },
        });
        await assert.rejects(add(world), { name: "RefusedError", topic: "quorum" });
        assert.deepEqual(callsStartingWith(world.calls, "c3 service "), []);
    });

    it("does not start k0s without the lock", async () => {
        const world: OperationFixture = joining({ target: { installService: async () => world.loseLock() } });
        await assert.rejects(add(world), { name: "LockError" });
        assert.deepEqual(callsStartingWith(world.calls, "c3 service "), []);
        assert.deepEqual(callsStartingWith(world.calls, "c1 invalidate"), ["c1 invalidateJoinToken abcdef"]);
    });

    it("starts no further stage when the engine is gone, and retires the token", async () => {
        const port = await freePort();
        const dead = ["node", "/x/cmd/dynamic-provider/index.js", `127.0.0.1:${port}`];
        const world = joining({ target: { installService: async () => void (process.argv = dead) } });
        await assert.rejects(add(world), EngineGoneError);
        assert.equal(stagesOf(world).at(-1), "installing k0s");
        assert.deepEqual(callsStartingWith(world.calls, "c1 invalidate"), ["c1 invalidateJoinToken abcdef"]);
    });

    it("that fails in the join retires the token and leaves the record on the host", async () => {
        const failed = { active: "failed", sub: "failed", restarts: 0 };
        const world = joining({ target: { service: async () => undefined, serviceState: async () => failed } });
        await assert.rejects(add(world), CommandError);
        assert.deepEqual(steps(world).slice(-2), [
            "c1 invalidateJoinToken abcdef",
            "c3 writeFile /etc/k0s/k0stoken 600",
        ]);
        assert.deepEqual(callsStartingWith(world.calls, "c3 writeMarker"), ["c3 writeMarker controller add"]);
    });

    it("marks nothing when the new etcd serves another cluster", async () => {
        const world = joining();
        fakeTargetServers(world, { clusterId: 0xbadn });
        await assert.rejects(add(world), RefusedError);
        assert.deepEqual(callsStartingWith(world.calls, "kube annotate", "c3 writeMarker controller settled"), []);
    });

    it("touches no Node where the controller runs no kubelet", async () => {
        const world = joining({ inputs: { role: "controller" } });
        await add(world);
        assert.deepEqual(callsStartingWith(world.calls, "kube annotate", "kube label", "kube node "), []);
        assert.equal(callsStartingWith(world.calls, "c3 writeMarker controller settled").length, 1);
    });
});

describe("going on with an interrupted join", () => {
    const own = member("c3", { name: "", learner: true });
    const halfJoined = (): OperationFixture => joining({ cluster: { ...two, members: [...two.members, own] } });

    it("starts the service and waits as a join does, without a token or an installation", async () => {
        const world = halfJoined();
        await resumeControllerJoin(world.operation, own);
        assert.equal(world.operation.progress.memberId, memberId("c3"));
        assert.deepEqual(stagesOf(world), ["starting k0s", "joining etcd", ...SETTLING]);
        assert.deepEqual(steps(world).slice(0, 4), [
            "lock setLeaseDuration 900",
            "lock assertHeld",
            "c3 service enable controller",
            "c3 service start controller",
        ]);
        assert.deepEqual(callsStartingWith(world.calls, "c1 createJoinToken", "c3 installService"), []);
    });

    it("blanks the token that the interrupted one left", async () => {
        const hostFacts = controllerHost("c3", { tokenFile: "token" });
        const world = joining({ cluster: { ...two, members: [...two.members, own] }, hostFacts });
        world.files.set("/etc/k0s/k0stoken", "left");
        await resumeControllerJoin(world.operation, own);
        assert.match(world.files.get("/etc/k0s/k0stoken") ?? "", /^# used/);
    });
});
