/** Adopts a cluster with an administrator's manifest, label, taint and drop-ins, and replaces all five machines. */
import assert from "node:assert/strict";
import { posix } from "node:path";
import { before, it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { assertCluster, waitForOutput } from "./checks";
import { jsonPath, kubectl } from "./inspect";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import {
    bootMachine,
    c1,
    c2,
    c3,
    c4,
    c5,
    c6,
    CONTROLLER_FLAGS,
    type Machine,
    PREFLIGHT,
    runOn,
    w1,
    w2,
    w3,
    w4,
    WORKER_FLAGS,
    writeFileCommand,
} from "./machines";
import { joinManually } from "./manual-join";
import { apply } from "./pods";

const STACK = "/var/lib/k0s/manifests/platform";
const DROP_INS = {
    "/etc/k0s/containerd.d/debug.toml": 'version = 3\n[debug]\nlevel = "info"\n',
    "/etc/systemd/system/k0sworker.service.d/restart.conf": "[Service]\nRestartSec=7\n",
    "/etc/systemd/system/k0sworker.service.d/site.conf": '[Service]\nEnvironment="SITE=secret-site"\n',
};
const INGRESS = `
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: ingress, namespace: default }
spec:
  selector: { matchLabels: { app: ingress } }
  template:
    metadata: { labels: { app: ingress } }
    spec:
      automountServiceAccountToken: false
      nodeSelector: { example.com/edge: "true" }
      tolerations: [{ key: reserved-for, operator: Exists }]
      containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never }]`;

const namespace = (name: string): string => `apiVersion: v1\nkind: Namespace\nmetadata:\n  name: ${name}\n`;
const write = (machine: Machine, path: string, text: string) =>
    runOn(machine, `mkdir -p ${posix.dirname(path)} && ${writeFileCommand(path, text)}`);
const waitForIngress = (controller: Machine, nodes: string) =>
    waitForOutput(
        120,
        controller,
        "k0s kubectl get pods -l app=ingress --field-selector status.phase=Running -o jsonpath='{range .items[*]}{.spec.nodeName}{\"\\n\"}{end}' | sort | xargs",
        new RegExp(`^${nodes}\\s*$`),
    );

describeOnOwnLab("a cluster with settings that the program does not declare", { controllers: [c1, c2, c3] }, (lab) => {
    let secretUid = "";
    let printedInputs = "";

    /** Runs `pulumi up` on the README's first program. The extra inputs are source text. */
    async function up(
        controllers: readonly Machine[],
        workers: readonly Machine[],
        extra = { controllers: "", workers: "" },
    ) {
        const addresses = (machines: readonly Machine[]) => JSON.stringify(machines.map(({ address }) => address));
        await lab().engine.saveProgram(`
            const mke = require("pulumi-mke");
            const config = new (require("@pulumi/pulumi").Config)();
            const controllers = ${addresses(controllers)};
            const shared = { cluster: { controllers }, ...${JSON.stringify({ connection: lab().connection, preflight: PREFLIGHT })} };
            controllers.forEach((host, index) =>
                new mke.MkeControllerNode("controller-" + index, { ...shared, host, installFlags: ${JSON.stringify(CONTROLLER_FLAGS)}, ${extra.controllers} }));
            ${addresses(workers)}.forEach((host, index) =>
                new mke.MkeWorkerNode("worker-" + index, { ...shared, host, installFlags: ${JSON.stringify(WORKER_FLAGS)}, ${extra.workers} }));`);
        let status = -1;
        const output = await lab().outputDuring(async () => (status = await lab().pulumi("up")));
        assert.doesNotMatch(output, /secret-site/);
        return { status, output };
    }

    async function assertShopIntact(): Promise<void> {
        assert.equal(await jsonPath(c4, "namespace shop", "{.status.phase}"), "Active");
        assert.equal(await jsonPath(c4, "secret till -n shop", "{.metadata.uid}"), secretUid);
    }

    before("builds the cluster by hand", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const k0s = k0sUnderTest().localPath;
        await bootMachine(w2);
        await lab().placeImage(c2, c3, w1, w2);
        for (const worker of [w1, w2])
            for (const [path, text] of Object.entries(DROP_INS)) await write(worker, path, text);
        for (const machine of [c2, c3]) await joinManually(machine, c1, { k0s });
        await Promise.all([w1, w2].map((worker) => joinManually(worker, c1, { k0s, isWorker: true })));
        for (const controller of [c1, c2, c3]) await write(controller, `${STACK}/namespace.yaml`, namespace("shop"));
        await waitForOutput(60, c1, "k0s kubectl get namespaces", /shop/);
        await kubectl(c1, "create secret generic till -n shop --from-literal=key=value");
        secretUid = await jsonPath(c1, "secret till -n shop", "{.metadata.uid}");
        await kubectl(c1, "label node w1 w2 example.com/edge=true");
        await kubectl(c1, "taint node w1 w2 reserved-for=edge:NoSchedule");
        await apply(c1, INGRESS);
        await waitForIngress(c1, "w1 w2");
    });

    it("warns once in the adoption, and only of the workers", async () => {
        const { status, output } = await up([c1, c2, c3], [w1, w2]);
        assert.equal(status, 0);
        const lists = output.matchAll(/a replacement would not get.*\n((?:(?!.*warning).*\n)*?) *To keep/g);
        const warnings = new Set([...lists].map(([, list = ""]) => list.trim().replace(/\s*\n\s*/g, ", ")));
        assert.equal(warnings.size, 1);
        assert.match(
            [...warnings].join(),
            /label example.com\/edge, taint reserved-for.*restart.conf, variable SITE, containerd drop-in/,
        );
    });

    it("keeps the old workers, whose label the ingress needs", async () => {
        for (const machine of [c4, c5, c6, w3, w4]) await bootMachine(machine);
        await lab().placeImage(c4, c5, c6, w3, w4);
        lab().controllers.push(c4, c5, c6);
        const { status, output } = await up([c4, c5, c6], [w3, w4]);
        assert.notEqual(status, 0);
        assert.match(output, /DaemonSet default\/ingress selects it, and fits no Node that stays/);
        printedInputs = /add to the inputs of each new node.*:\n +(.+)/.exec(output)?.[1] ?? assert.fail("no inputs");
        await waitForIngress(c4, "w1 w2");
    });

    it("finishes the replacement in one more `up` with the printed inputs", async () => {
        const copies = Object.entries(DROP_INS).map(([path, text]) => writeFileCommand(posix.basename(path), text));
        const { status } = await lab().engine.shell(
            [...copies, "pulumi config set --secret SITE secret-site"].join(" && "),
        );
        assert.equal(status, 0);
        const result = await up([c4, c5, c6], [w3, w4], { controllers: "", workers: printedInputs });
        assert.equal(result.status, 0);
        assert.doesNotMatch(result.output, /does not declare/);
        await assertCluster({ controllers: [c4, c5, c6], workers: [w3, w4] });
        await waitForIngress(c4, "w3 w4");
        await assertShopIntact();
        assert.match(await runOn(w3, "systemctl show k0sworker -p RestartUSec"), /=7s/);
        assert.match(await runOn(c1, "find /var/lib/pulumi-mke/preserved -name namespace.yaml"), /platform/);
    });

    it("keeps the namespace when `files` adds a manifest to its stack", async () => {
        const files = `files: ${JSON.stringify({ [`${STACK}/tools.yaml`]: { content: namespace("tools") } })}`;
        assert.equal((await up([c4, c5, c6], [w3, w4], { controllers: files, workers: printedInputs })).status, 0);
        await waitForOutput(60, c4, "k0s kubectl get namespaces", /tools/);
        await assertShopIntact();
    });
});
