/** Tests that a default cluster runs pods again after a restore from a backup. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { pulumiMke } from "../../cli/command";
import { assertCluster, assertK0sVersion, eventually, waitForOutput } from "./checks";
import { Clients } from "./client";
import { addMachine, type DefaultCluster, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster, timedUp, upWithoutDrift } from "./default-suite";
import { jsonPath, kubectl, readClusterId } from "./inspect";
import { folderOfSuite, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, c2, c3, c4, c5, c6, destroyMachine, type Machine, runOn, w1, w2 } from "./machines";
import { apply } from "./pods";

/** A pod on w1 that appends the Secret's value to a file on a local volume each time that it starts. */
const WORKLOAD = `
apiVersion: v1
kind: Secret
metadata: { name: word, namespace: default }
stringData: { word: kept }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: db }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  local: { path: /srv/db }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [w1] }] }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: default }
spec:
  serviceName: db
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: lab-tools:1
          imagePullPolicy: Never
          command: [sh, -c, "echo $WORD >>/data/file; while :; do sleep 60; done"]
          env: [{ name: WORD, valueFrom: { secretKeyRef: { name: word, key: word } } }]
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
`;

describeOnDefaultCluster("restoring a default cluster", [c1, c2, c3], (lab) => {
    const folder = folderOfSuite("lab-restore");
    let cluster: DefaultCluster;

    /** Runs `pulumi-mke restore` on c4. The argument `-` makes it read the hosts from the stack's state on stdin. */
    async function restore(archive: string, clusterId: string, ...args: string[]): Promise<void> {
        const command = ["restore", "-", "--from", join(folder, archive), "--on", c4.address, "--confirm", clusterId];
        const state = JSON.stringify(await lab().engine.state());
        const { code, stdout, stderr } = await pulumiMke([...command, ...args], state);
        console.log(stdout + stderr);
        assert.equal(code, 0, stderr);
    }

    async function upWithRefresh(step: string): Promise<void> {
        const output = await lab().outputDuring(() => upWithoutDrift(lab(), step, cluster, { refresh: true }));
        for (const [line] of output.matchAll(/\S+ (created( replacement)?|updated) \([\d.]+s\)/g))
            console.log(`lab: in ${step}, ${line}`);
        await assertCluster(cluster);
        await assertPodAddresses(c4);
        await Clients.assertReachable(c4, cluster.workers);
    }

    it("takes one backup during the bootstrap, before the workers join", async () => {
        const release = await releaseOf(k0sUnderTest());
        const backup = { directory: folder, unencrypted: true };
        cluster = { controllers: [c1, c2, c3], workers: [w1, w2], release, controlPlane: { backup } };
        await addMachine(w2);
        await timedUp(lab(), "the bootstrap", cluster);
        assert.equal(readdirSync(folder).length, 1);
        // Wait until kube-router (route protocol 17) has given each worker a route to the other four Nodes. The backup
        // has no workers, so after the restore they get new pod CIDRs, which these stale routes then cover.
        for (const worker of cluster.workers) await waitForOutput(120, worker, "ip route show proto 17 | wc -l", "4\n");
    });

    it("restores the bootstrap's backup on a new machine at a new address", async () => {
        const clusterId = await readClusterId(c1);
        const goneFlags = cluster.controllers.flatMap(({ address }) => ["--gone", address]);
        for (const machine of cluster.controllers) await destroyMachine(machine);
        cluster = { ...cluster, controllers: [c4, c5, c6] };
        for (const machine of cluster.controllers) await addMachine(machine);
        await timed("the restore", () => restore(readdirSync(folder).join(), clusterId, ...goneFlags));
        const revision = await jsonPath(c4, "node w1", "{.metadata.resourceVersion}");
        // A restore advances etcd's revision by one billion, so that no resourceVersion is used twice.
        assert.ok(Number(revision) > 1e9, revision);
        await Clients.assertReachable(c4, cluster.workers);
    });

    it("has three controllers and serves a client on each worker after one up --refresh", () =>
        upWithRefresh("the rebuild"));

    it("repairs two deleted Nodes, one of which was registered again by a manual restart", async () => {
        await kubectl(c4, "delete node w1 w2");
        // The pods on w2 outlive their Node and keep their addresses from its old pod CIDR.
        await runOn(w2, "systemctl restart k0sworker");
        await waitForOutput(120, c4, "k0s kubectl get nodes", /^w2 /m);
        await upWithRefresh("the repair");
    });

    it("undoes an upgrade, and keeps a Secret and a local volume", async function () {
        const k0s = k0sUpgradeOrSkip(this);
        await runOn(w1, "mkdir -p /srv/db");
        await apply(c4, WORKLOAD);
        await waitForOutput(120, w1, "cat /srv/db/file", "kept\n");
        await timedUp(lab(), "the upgrade", { ...cluster, release: await releaseOf(k0s) });

        const clusterId = await readClusterId(c4);
        const archive = readdirSync(folder).find((name) => name.includes("upgrade")) ?? assert.fail("no backup");
        const cidrOf = (node: Machine) => jsonPath(c4, `node ${node.name}`, "{.spec.podCIDR}");
        const [oldCidrOfC5, oldCidrOfC6] = [await cidrOf(c5), await cidrOf(c6)];
        await Promise.all(cluster.controllers.map((machine) => runOn(machine, "systemctl stop k0scontroller")));
        await timed("the second restore", () =>
            restore(archive, clusterId, "--k0s-binary", cluster.release.k0s.localPath),
        );
        // The restore reset c5, but left its route to c6's old pod CIDR. Depending on the order of the joins, c5 gets
        // that CIDR or its own old CIDR. Add a route to the latter too, so that a stale route covers c5's pods in
        // either case.
        assert.ok((await runOn(c5, "ip route show proto 17")).includes(oldCidrOfC6));
        await runOn(c5, `ip route add ${oldCidrOfC5} via ${c6.address} proto 17`);
        await upWithRefresh("the return to the old version");
        await assertK0sVersion([...cluster.controllers, ...cluster.workers], cluster.release.k0s.version);
        const earlierLines = await runOn(w1, "cat /srv/db/file");
        await kubectl(c4, "delete pod db-0");
        await waitForOutput(120, w1, "cat /srv/db/file", `${earlierLines}kept\n`);
    });
});

/** Asserts that every pod on the pod network has an address in its Node's pod CIDR. */
async function assertPodAddresses(controller: Machine): Promise<void> {
    const rows = async (query: string, columns: string): Promise<string[][]> => {
        const table = await kubectl(controller, `get ${query} --no-headers -o custom-columns=${columns}`);
        return table
            .trim()
            .split("\n")
            .map((row) => row.split(/ +/));
    };
    await eventually(120, async () => {
        const nodes = await rows("nodes", ":metadata.name,:spec.podCIDR");
        const pods = await rows("pods -A", ":metadata.name,:spec.nodeName,:status.podIP,:spec.hostNetwork");
        const misplaced = pods.filter(([, node, address = "", hostNetwork]) => {
            const cidrOfAddress = address.replace(/\d+$/, "0/24");
            return hostNetwork !== "true" && !nodes.some(([name, cidr]) => name === node && cidr === cidrOfAddress);
        });
        assert.deepEqual(misplaced, []);
    });
}
