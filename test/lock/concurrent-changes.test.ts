import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { ConcurrentChangeWatcher } from "../../provider/lock";
import { address, node } from "../decide/build";
import { CONTROL_PLANE, LockScene } from "./scene";

const NODES = ["c1", "c3", "w1"].map((name) => node(name));
const record = (more: object = {}): Record<string, string> => ({
    "pulumi-mke/operation": JSON.stringify({
        id: "o",
        kind: "add",
        owner: "x",
        target: address("c3"),
        baseline: [],
        ...more,
    }),
});

describe("the set of nodes that other operations are changing", () => {
    let scene: LockScene;
    let watch: ConcurrentChangeWatcher;

    beforeEach(() => {
        scene = new LockScene();
        watch = new ConcurrentChangeWatcher("us", scene.clock);
    });

    const classifyLeases = (watching = watch) =>
        scene.leases.kube
            .leases("kube-system", "app.kubernetes.io/managed-by=pulumi-mke")
            .then((leases) => watching.classifyLeases(leases, NODES));

    it("includes the node that a Lease names", async () => {
        scene.leases.put({ name: "pulumi-mke-node-w1" });
        assert.deepEqual(await classifyLeases(), {
            nodeNames: ["w1"],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: false,
        });
    });

    it("includes the node whose address or name the control plane's Lease records", async () => {
        scene.leases.put({ name: CONTROL_PLANE, annotations: record() });
        assert.deepEqual(await classifyLeases(), {
            nodeNames: ["c3"],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: true,
        });
        scene.leases.put({ name: CONTROL_PLANE, annotations: record({ target: "c3.example.com", nodeName: "c3" }) });
        assert.deepEqual((await classifyLeases()).nodeNames, ["c3"]);
    });

    it("is empty until the control plane's holder has recorded its target", async () => {
        scene.leases.put({ name: CONTROL_PLANE });
        assert.deepEqual(await classifyLeases(), {
            nodeNames: [],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: true,
        });
    });

    it("ignores the caller's own Lease, released Leases and drain turns", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: "us", annotations: record() });
        scene.leases.put({ name: "pulumi-mke-node-w1", holder: "" });
        scene.leases.put({ name: "pulumi-mke-drain-0" });
        assert.deepEqual(await classifyLeases(), {
            nodeNames: [],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: false,
        });
    });

    it("is undecided for a Lease with an old timestamp, until it is renewed", async () => {
        scene.leases.put({ name: "pulumi-mke-node-w1" });
        await scene.clock.advance(3_600_000);
        assert.deepEqual((await classifyLeases()).unconfirmedNodeNames, ["w1"]);
        const lease = scene.leases.get("pulumi-mke-node-w1");
        assert.ok(lease);
        // a holder whose clock is an hour behind ours
        const behind = { ...lease, renewTime: "2026-11-29T14:00:20.000000Z" };
        assert.deepEqual(watch.classifyLeases([behind], NODES), {
            nodeNames: ["w1"],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: false,
        });
    });

    it("ignores a Lease that has stayed unchanged for its whole duration", async () => {
        scene.leases.put({ name: "pulumi-mke-node-w1", durationSeconds: 900 });
        assert.deepEqual((await classifyLeases()).nodeNames, ["w1"]);
        await scene.clock.advance(899_000);
        assert.deepEqual((await classifyLeases()).nodeNames, ["w1"]);
        await scene.clock.advance(2000);
        assert.deepEqual(await classifyLeases(), {
            nodeNames: [],
            unconfirmedNodeNames: [],
            isControlPlaneChanging: false,
        });
    });
});
