/** Tests the join and removal of a worker with a late CNI, a startup taint, a recreated pod and a finalizer. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually } from "./checks";
import { jsonPath, kubectl, readyStatus } from "./inspect";
import { describeOnOwnLab, type DesiredNodes } from "./lab";
import { c1, c2, runOn, w1 } from "./machines";
import { apply, podsOf } from "./pods";

const OPTIONS = { controllers: [c1, c2], balancer: false };
const CNI_CONFIG = "/etc/cni/net.d/10-lab.conflist";
const TAINT = "node.cilium.io/agent-not-ready";
const WORKER_INPUTS = {
    waitFor: "registered",
    startupTaints: [`${TAINT}=true:NoExecute`],
    drain: { timeout: 60 },
    timeouts: { connect: 15, leave: 5 },
} as const;
const NODES: DesiredNodes = {
    controllers: [c2],
    controllerInputs: { waitFor: "registered", backup: { skip: true } },
    workers: [w1],
    workerInputs: WORKER_INPUTS,
};
/** Like many operators, this pod tolerates every taint, so it is recreated on the cordoned Node after an eviction. */
const OPERATOR = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: operator }
spec:
  selector: { matchLabels: { app: operator } }
  template:
    metadata: { labels: { app: operator } }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 2
      nodeSelector: { kubernetes.io/hostname: w1 }
      tolerations: [{ operator: Exists }]
      containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never }]
`;

const nodeField = (path: string) => jsonPath(c1, "node w1", `{${path}}`);

describeOnOwnLab("a worker with a late CNI, an operator and a finalizer", OPTIONS, (lab) => {
    it("joins without a CNI, with its startup taint, and does not block a controller", async () => {
        await runOn(w1, `mv ${CNI_CONFIG} /root/cni`);
        await lab().up({ ...NODES, controllers: [] });
        await lab().up(NODES);
        assert.equal(await readyStatus(c1, w1), "False");
        assert.match(lab().output, /registered; Node w1 is NotReady \(.*cni plugin not initialized/);
        assert.ok((await nodeField(".spec.taints[*].key")).includes(TAINT));
        await runOn(w1, `mv /root/cni ${CNI_CONFIG}`);
        await kubectl(c1, `taint node w1 ${TAINT}-`);
    });

    it("refuses to remove the controller that the kubelet was manually pointed at, even without a refresh", async () => {
        const redirect = `sed -i 's#//${c1.address}:#//${c2.address}:#' /var/lib/k0s/kubelet.conf`;
        await runOn(w1, `${redirect} && systemctl restart k0sworker`);
        await eventually(90, async () => {
            await runOn(w1, "k0s status");
            assert.equal(await readyStatus(c1, w1), "True");
        });
        const refusal = await lab().failingUp({ ...NODES, controllers: [] });
        assert.ok(refusal.includes(`w1 reaches the API through ${c2.address}`), refusal);
    });

    it("corrects the api-server annotation after a refresh, and does not restore the startup taint", async () => {
        await lab().up(NODES, { refresh: true });
        assert.equal(await nodeField(".metadata.annotations.pulumi-mke/api-server"), `https://${c2.address}:6443`);
        assert.ok(!(await nodeField(".spec.taints[*].key")).includes(TAINT));
    });

    it("drains the worker despite a recreated pod, and removes it after the advised finalizer patch", async () => {
        await apply(c1, OPERATOR);
        await kubectl(c1, `patch node w1 --type=merge -p '{"metadata":{"finalizers":["example.com/hold"]}}'`);
        await eventually(60, async () => assert.ok((await podsOf(c1, "operator")).some(({ ready }) => ready)));
        const refusal = await lab().failingUp({ ...NODES, workers: [] });
        assert.match(lab().output, /1 pod evicted; recreated on the cordoned node.*default\/operator-/);
        assert.match(refusal, /held by finalizers: example\.com\/hold/);
        const [command] = /kubectl patch node .+? -p '[^']+'/.exec(refusal) ?? [];
        assert.ok(command, refusal);
        await runOn(c1, `k0s ${command}`);
        await lab().up({ ...NODES, workers: [] });
        await assertCluster({ controllers: [c1, c2], blank: [w1] });
    });
});
