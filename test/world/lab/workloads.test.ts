import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually } from "./checks";
import { describeOnOwnLab, type Wanted } from "./lab";
import { c1, c2, on, w1 } from "./machines";
import { podsOf } from "./pods";

const CNI = "/etc/cni/net.d/10-lab.conflist";
const TAINT = "node.cilium.io/agent-not-ready";
const WORKER = {
    waitFor: "registered",
    startupTaints: [`${TAINT}=true:NoExecute`],
    drain: { timeout: 60, onFailure: "fail" },
    timeouts: { connect: 15, leave: 5 },
} as const;
const ALL: Wanted = {
    controllers: [c2],
    more: { waitFor: "registered", backup: { skip: true } },
    workers: [w1],
    moreOfWorkers: WORKER,
};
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

const field = (path: string): Promise<string> => on(c1, `k0s kubectl get node w1 -o jsonpath='{${path}}'`);
const readiness = (): Promise<string> => field('.status.conditions[?(@.type=="Ready")].status');

describeOnOwnLab(
    "a real worker with a late CNI, an operator and a finalizer",
    { controllers: [c1, c2], external: false },
    (lab) => {
        it("joins without a CNI, with its startup taint, and does not block a controller", async () => {
            await on(w1, `mv ${CNI} /root/cni`);
            await lab().up({ ...ALL, controllers: [] });
            await lab().up(ALL);
            assert.equal(await readiness(), "False");
            assert.match(lab().said, /registered; Node w1 is NotReady \(.*cni plugin not initialized/);
            assert.ok((await field(".spec.taints[*].key")).includes(TAINT));
            await on(w1, `mv /root/cni ${CNI}`);
            await on(c1, `k0s kubectl taint node w1 ${TAINT}-`);
        });

        it("keeps the controller that its kubelet was moved to, without a refresh", async () => {
            await on(
                w1,
                `sed -i 's#//${c1.address}:#//${c2.address}:#' /var/lib/k0s/kubelet.conf && systemctl restart k0sworker`,
            );
            await eventually(90, async () => {
                await on(w1, "k0s status");
                assert.equal(await readiness(), "True");
            });
            const refusal = await lab().refusalOf({ ...ALL, controllers: [] });
            assert.ok(refusal.includes(`w1 reaches the API through ${c2.address}`), refusal);
        });

        it("has its annotation corrected after a refresh, and its startup taint stays removed", async () => {
            await lab().up(ALL, { refresh: true });
            assert.equal(await field(".metadata.annotations.pulumi-mke/api-server"), `https://${c2.address}:6443`);
            assert.ok(!(await field(".spec.taints[*].key")).includes(TAINT));
        });

        it("is drained despite a returning pod, and removed once the advice about its finalizer is followed", async () => {
            await on(c1, `k0s kubectl apply -f - <<'EOF'${OPERATOR}EOF`);
            await on(
                c1,
                `k0s kubectl patch node w1 --type=merge -p '{"metadata":{"finalizers":["example.com/hold"]}}'`,
            );
            await eventually(60, async () => assert.ok((await podsOf(c1, "operator")).some(({ ready }) => ready)));
            const refusal = await lab().refusalOf({ ...ALL, workers: [] });
            assert.match(lab().said, /1 pod evicted; recreated on the cordoned node.*default\/operator-/);
            assert.match(refusal, /held by finalizers: example\.com\/hold/);
            const [command] = /kubectl patch node [^`]+/.exec(refusal) ?? [];
            assert.ok(command, refusal);
            await on(c1, `k0s ${command}`);
            await lab().up({ ...ALL, workers: [] });
            await assertCluster({ controllers: [c1, c2], blank: [w1] });
        });
    },
);
