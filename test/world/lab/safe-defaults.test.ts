/** Runs that would lose a cluster, its data or its keys, with a program that sets no option to prevent it. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { assertCluster, clusterSnapshot, eventually, waitForStableNodes } from "./checks";
import { jsonPath, k0sInvocationIds, kubectl } from "./inspect";
import { describeOnOwnLab, type DesiredNodes } from "./lab";
import { bootMachine, c1, c2, c3, type Machine, runOn, w1, w2 } from "./machines";
import { apply, readyPodsOf } from "./pods";

const PEER = "kube-router.io/peer.asns";
const DATA = "/srv/wiki/pages";
const WIKI = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: wiki, namespace: default }
spec:
  selector: { matchLabels: { app: wiki } }
  template:
    metadata: { labels: { app: wiki } }
    spec:
      automountServiceAccountToken: false
      nodeSelector: { zone: a }
      volumes: [{ name: data, hostPath: { path: /srv/wiki, type: DirectoryOrCreate } }]
      containers:
        - { name: app, image: lab-app:1, imagePullPolicy: Never, volumeMounts: [{ name: data, mountPath: /data }] }`;

/** Returns the checksum and the name of each backup on the machine. */
async function backupsOn(machine: Machine): Promise<string[]> {
    const output = await runOn(machine, "cd /var/lib/pulumi-mke/backups && sha256sum *.tar.gz; true");
    return output.split("\n").filter((line) => line !== "");
}

describeOnOwnLab("a cluster under default settings", { controllers: [c1, c2, c3] }, (lab) => {
    const controllers = [c1, c2, c3] as const;

    /** Returns the exit status, and the output with its whitespace collapsed. */
    async function run(command: string, nodes: DesiredNodes): Promise<{ status: number; output: string }> {
        await lab().saveProgram(nodes);
        let status = -1;
        const output = await lab().outputDuring(async () => (status = await lab().pulumi(command)));
        return { status, output: output.replace(/\s+/g, " ") };
    }

    it("seals the adopted first controller without a restart, after which it still starts", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        await lab().placeImage(c2, c3, w1);
        const invocationIds = await k0sInvocationIds([c1]);
        assert.equal((await run("up", { controllers: [c2, c3], workers: [w1] })).status, 0);

        assert.equal((await run("up", { controllers, workers: [w1] })).status, 0);

        assert.match(await runOn(c1, "systemctl show -p ExecStart k0scontroller"), /--token-file=/);
        assert.deepEqual(await k0sInvocationIds([c1]), invocationIds);
        await runOn(c1, "systemctl restart k0scontroller");
        await eventually(120, () => kubectl(c1, "get --raw /readyz"));
        await waitForStableNodes(c1);
        await assertCluster({ controllers, workers: [w1] });
    });

    it("refuses a destroy before it erases any node", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const before = await clusterSnapshot(c1, [...controllers, w1]);

        for (const command of ["destroy", "destroy --skip-preview"]) {
            const { status, output } = await run(command, { controllers, workers: [w1] });
            assert.notEqual(status, 0);
            assert.match(output, /onLastController/);
        }

        assert.deepEqual(await clusterSnapshot(c1, [...controllers, w1]), before);
    });

    it("keeps a worker with a Deployment's files on a hostPath", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        await apply(c1, WIKI);
        await eventually(120, async () => assert.equal((await readyPodsOf(c1, "wiki")).length, 1));
        await runOn(w1, `echo 42 >${DATA}`);
        await kubectl(c1, `annotate node w1 ${PEER}=64601`);
        await bootMachine(w2);
        await lab().placeImage(w2);

        for (const command of ["up", "up --skip-preview"]) {
            const { status, output } = await run(command, { controllers, workers: [w2] });
            assert.notEqual(status, 0);
            assert.match(output, /\/srv\/wiki/);
        }

        assert.equal(await runOn(w1, `cat ${DATA}`), "42\n");
        assert.deepEqual(
            (await readyPodsOf(c1, "wiki")).map(({ node }) => node),
            ["w1"],
        );
        assert.ok(lab().output.includes(PEER), "the annotation is named");
    });

    it("replaces that worker once a rule gives the files up, with the declared annotation", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const rules = [{ selector: "app=wiki", volumes: "discard" as const }];
        const workerInputs = { annotations: { [PEER]: "64601" }, drain: { rules } };
        assert.equal((await run("up", { controllers, workers: [w1, w2], workerInputs })).status, 0);

        assert.equal((await run("up", { controllers, workers: [w2], workerInputs })).status, 0);

        await assertCluster({ controllers, workers: [w2], blank: [w1] });
        const annotations = await jsonPath(c1, "node w2", "{.metadata.annotations}");
        assert.equal((JSON.parse(annotations) as Record<string, string>)[PEER], "64601");
    });

    it("moves the backups off a controller that it erases", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const newest = (await backupsOn(c1)).at(-1);
        assert.ok(newest !== undefined);

        assert.equal((await run("up", { controllers: [c2, c3], workers: [w2] })).status, 0);

        await assertCluster({ controllers: [c2, c3], workers: [w2], blank: [c1] });
        assert.deepEqual(await backupsOn(c1), []);
        assert.ok([...(await backupsOn(c2)), ...(await backupsOn(c3))].includes(newest));
    });
});
