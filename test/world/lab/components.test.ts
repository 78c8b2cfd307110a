/** Tests the component resources, `getCluster` and the kubeconfig output on a real cluster. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { type ClusterReport, getClusterOutput, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { etcdctl } from "./inspect";
import { describeOnLab, type Lab } from "./lab";
import { c1, c2, c3, CONTROLLER_FLAGS, runOn, w1, WORKER_FLAGS } from "./machines";
import { deployWith } from "./pods";

describeOnLab("MkeControlPlane and MkeWorkerPool", (lab) => {
    it("creates the nodes from lists of hosts, and reports them through getCluster", async () => {
        await lab().placeImage(c2, c3, w1);
        await lab().engine.up(programOf(lab()));
        const { cluster } = await lab().engine.outputs();
        const { members, ghosts, nodes, canLoseController, problems } = cluster?.value as ClusterReport;
        const health = members.map(({ name, healthy }) => `${name}: ${healthy}`);
        assert.deepEqual(health.sort(), ["c1: true", "c2: true", "c3: true"]);
        assert.deepEqual(nodes.map(({ name, owner }) => `${name}: ${owner?.resource}`).sort(), [
            "c1: mke:index:ControlPlane::controller-a",
            "c2: mke:index:ControlPlane::controller-b",
            "c3: mke:index:ControlPlane::controller-c",
            "w1: mke:index:WorkerPool::worker-a",
        ]);
        // A ghost is an etcd member without a running controller.
        assert.deepEqual({ ghosts, problems }, { ghosts: [], problems: [] });
        assert.equal(canLoseController, true);
    });

    it("exports a kubeconfig that can create workloads and stays the same across runs", async () => {
        const kubeconfig = await lab().kubeconfig();
        await deployWith(kubeconfig, c1);
        assert.deepEqual((await lab().engine.up(programOf(lab()))).changes, { same: 7 });
        assert.equal(await lab().kubeconfig(), kubeconfig);
    });

    it("keeps no private key of that kubeconfig in etcd in plain text", async () => {
        const stored = await runOn(c1, etcdctl("get --prefix /pulumi-mke/"));
        assert.ok(stored.includes("/pulumi-mke/encrypted-kubeconfigs/admin"), "the certificate is not stored");
        assert.ok(!stored.includes("PRIVATE KEY"), "etcd has a private key in plain text");
    });
});

/** The program adopts the existing first controller and joins the other machines. */
function programOf(lab: Lab): PulumiFn {
    const { cluster: _, ...common } = lab.inputs([]);
    return async () => {
        const controlPlane = new MkeControlPlane("controller", {
            ...common,
            hosts: { a: c1.address, b: c2.address, c: c3.address },
            installFlags: CONTROLLER_FLAGS,
        });
        const { cluster } = controlPlane;
        const pool = new MkeWorkerPool("worker", {
            ...common,
            cluster,
            hosts: { a: w1.address },
            installFlags: WORKER_FLAGS,
            labels: { zone: "a" },
        });
        const worker = pool.nodes["a"] ?? assert.fail("no worker");
        return { kubeconfig: controlPlane.kubeconfig, cluster: getClusterOutput({ cluster: worker.cluster }) };
    };
}
