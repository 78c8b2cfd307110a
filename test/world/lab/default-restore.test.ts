import assert from "node:assert/strict";
import { after, it } from "mocha";
import { pulumiMke } from "../../cli/command";
import { temporaryFolder } from "../support/program";
import { assertCluster, eventually } from "./checks";
import {
    addMachine,
    type DefaultCluster,
    defaultProgram,
    describeOnDefaultCluster,
    releaseOf,
    timed,
} from "./default-cluster";
import { binaryIn } from "./from-blank";
import { clusterIdSeenFrom } from "./inspect";
import { c1, c2, c3, c4, c5, destroyMachine, machineAt, on, w1 } from "./machines";
import { apply } from "./pods";

const c6 = machineAt("c6", 16);
const w2 = machineAt("w2", 22);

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

describeOnDefaultCluster("a default cluster that loses all controllers", [c1, c2, c3], (lab) => {
    const folder = temporaryFolder("lab-restore");
    let cluster: DefaultCluster;
    let archive: string;
    after(() => folder.remove());

    async function command(...args: string[]): Promise<string> {
        const { code, stdout, stderr } = await pulumiMke(args, JSON.stringify(await lab().engine.state()));
        console.log(stdout + stderr);
        assert.equal(code, 0, stderr);
        return stdout;
    }

    it("is backed up with a Secret and a local volume", async () => {
        const release = await releaseOf(binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set"));
        cluster = { controllers: [c1, c2, c3], workers: [w1, w2], release, controlPlane: { backup: { skip: true } } };
        await addMachine(w2);
        await timed("the bootstrap", () => lab().engine.up(defaultProgram(cluster)));
        await on(w1, "mkdir -p /srv/db");
        await apply(c1, WORKLOAD);
        await eventually(120, async () => assert.equal(await on(w1, "cat /srv/db/file"), "kept\n"));
        archive = (await command("backup", "-", "--to", folder.path, "--unencrypted")).split(" ")[0] ?? "";
    });

    it("is restored on a new machine at a new address", async () => {
        const id = await clusterIdSeenFrom(c1);
        const gone = cluster.controllers.flatMap(({ address }) => ["--gone", address]);
        for (const machine of cluster.controllers) await destroyMachine(machine);
        cluster = { ...cluster, controllers: [c4, c5, c6] };
        for (const machine of cluster.controllers) await addMachine(machine);
        await timed("the restore", () =>
            command("restore", "-", "--from", archive, "--on", c4.address, ...gone, "--confirm", id),
        );
        const revision = await on(c4, "k0s kubectl get node w1 -o jsonpath='{.metadata.resourceVersion}'");
        assert.ok(Number(revision) > 1e9, revision);
    });

    it("has three controllers, both workers, the Secret and the volume's files after one up --refresh", async () => {
        await timed("the rebuild", () => lab().engine.up(defaultProgram(cluster), { refresh: true }));
        assert.deepEqual((await lab().engine.outputs())["drift"]?.value, [[], []]);
        await assertCluster(cluster);
        await on(c4, "k0s kubectl delete pod db-0");
        await eventually(120, async () => assert.match(await on(w1, "cat /srv/db/file"), /^(kept\n){2,}$/));
    });
});
