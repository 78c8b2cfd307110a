/** Tests a cluster from bootstrap through upgrade and rebuild to destroy. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertBlank, assertCluster, assertK0sVersion, eventually, waitForOutput, waitForStableNodes } from "./checks";
import { assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";
import { clusterProgram, type Layout } from "./from-blank";
import { jsonPath, kubectl, readClusterId } from "./inspect";
import { describeOnBlankLab, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { bootMachine, c1, c2, c3, destroyMachine, runOn, w1, w2 } from "./machines";
import { MIN_AVAILABLE, replicasDuring, startPods } from "./pods";
import { confirmingNewMachines } from "../support/new-machines";

/** There are two workers, because an upgrade drains a worker only if another worker can take its pods. */
const LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1, w2], nodeLocal: true };
const ALL = [...LAYOUT.controllers, ...LAYOUT.workers];
const ETCD_DATABASE = "/var/lib/k0s/etcd/member/snap/db";

describeOnBlankLab("the lifecycle of a cluster, with one Pulumi command per step", LAYOUT.controllers, (lab) => {
    let k0s = k0sUnderTest();
    let firstClusterId = "";

    async function up({ refresh = false } = {}): Promise<void> {
        await lab().placeImage(...ALL);
        await lab().engine.up(clusterProgram(LAYOUT, k0s), { refresh });
    }

    it("bootstraps blank machines and runs a Deployment", async () => {
        await bootMachine(w2);
        await up();
        await assertCluster(LAYOUT);
        await eventually(30, async () => {
            // The node-local load balancer must list every controller as a backend.
            const upstreams = await runOn(w1, "cat /run/k0s/nllb/envoy/cds.yaml");
            for (const { address } of LAYOUT.controllers) assert.ok(upstreams.includes(`"${address}"`), upstreams);
        });
        await startPods(c1);
        firstClusterId = await readClusterId(c1);
    });

    it("upgrades every node to K0S_UPGRADE_BINARY within the disruption budget", async function () {
        k0s = k0sUpgradeOrSkip(this);
        await waitForStableNodes(c1);
        // A watch misses changes while its API server restarts, so watch through two controllers.
        let fromC2: number[] = [];
        const fromC1 = await replicasDuring(c1, async () => {
            fromC2 = await replicasDuring(c2, () => monitorCluster(c1, LAYOUT.controllers, up));
        });
        console.log(`  ready replicas: ${fromC1.join(" ")}`);
        assert.equal(Math.min(...fromC1, ...fromC2), MIN_AVAILABLE);
        await assertK0sVersion(ALL, k0s.version);
        const kubeletVersions = await jsonPath(c1, "nodes", "{.items[*].status.nodeInfo.kubeletVersion}");
        const minor = (version: string): string | undefined => version.split(".")[1];
        assert.deepEqual(
            kubeletVersions.split(" ").map(minor),
            ALL.map(() => minor(k0s.version)),
        );
        await assertCluster(LAYOUT);
    });

    it("rebuilds the wiped first controller into the same cluster", async () => {
        await destroyMachine(c1);
        await bootMachine(c1);
        const observed = await monitorCluster(c2, LAYOUT.controllers, () =>
            confirmingNewMachines([c1], () => up({ refresh: true })),
        );
        assertVotersInOneCluster(observed, [3, 2, 3]);
        assert.equal(await readClusterId(c1), firstClusterId);
        await assertCluster(LAYOUT);
    });

    it("destroys the cluster", async () => {
        // Pulumi would delete the budget first if the program managed it. Left in place, it blocks the last drains
        // until they time out.
        await kubectl(c1, "delete poddisruptionbudget shop");
        await lab().engine.destroy();
        await assertBlank(ALL);
    });

    it("bootstraps a new cluster on the same machines", async () => {
        await up();
        await assertCluster(LAYOUT);
        assert.notEqual(await readClusterId(c1), firstClusterId);
    });

    it("keeps the first controller from forming a new cluster after it loses its etcd data, until --token-file is removed", async () => {
        // Without etcd data, k0s joins a cluster if it has a token file, and otherwise creates a new cluster (see
        // docs/development/observed.md 1).
        await runOn(c1, "systemctl stop k0scontroller");
        for (const machine of [c2, c3, w1, w2]) await destroyMachine(machine);
        await runOn(c1, "rm -r /var/lib/k0s/etcd && systemctl start k0scontroller");
        await waitForOutput(30, c1, "journalctl -u k0scontroller -n 20", /failed to join controller/);
        await runOn(c1, `test ! -e ${ETCD_DATABASE}`);

        await runOn(c1, "sed -i 's/ --token-file=[^ ]*//' /etc/systemd/system/k0scontroller.service");
        await runOn(c1, "systemctl daemon-reload && systemctl restart k0scontroller");
        await waitForOutput(90, c1, "k0s etcd member-list", /"members":\{"c1":"[^"]+"\}/);
    });
});
