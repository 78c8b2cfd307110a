/** Deploys and observes the workloads in pods.yaml: the Deployment `shop` and the DaemonSet `agent`. */
import assert from "node:assert/strict";
import { shellQuote } from "../../../provider/basics/shell";
import { eventually } from "./checks";
import { isReady, kubectl, listNames, listObjects } from "./inspect";
import { type Machine, readLabFile, runOn } from "./machines";

const START_SECONDS = 60;
/** The replicas of the Deployment in pods.yaml, and the `minAvailable` of its disruption budget. */
export const REPLICAS = 3;
export const MIN_AVAILABLE = 2;

/** Applies pods.yaml, and waits until the pods of the Deployment and the DaemonSet are Ready. */
export async function startPods(controller: Machine): Promise<void> {
    await apply(controller, await readLabFile("pods.yaml"));
    await waitForDeployment(controller);
    await eventually(START_SECONDS, async () => {
        const agents = await readyPodsOf(controller, "agent");
        assert.deepEqual(agents.map(({ node }) => node).sort(), await listNames(controller, "nodes"));
    });
}

/** Creates the objects of pods.yaml with a kubeconfig, and waits until `controller` reports the Deployment as Ready. */
export async function deployWith(kubeconfig: string, controller: Machine): Promise<void> {
    const { KubeConfig, KubernetesObjectApi, loadAllYaml } = await import("@kubernetes/client-node");
    const config = new KubeConfig();
    config.loadFromString(kubeconfig);
    const api = KubernetesObjectApi.makeApiClient(config);
    for (const object of loadAllYaml(await readLabFile("pods.yaml"))) await api.create(object);
    await waitForDeployment(controller);
}

function waitForDeployment(controller: Machine): Promise<void> {
    return eventually(START_SECONDS, async () =>
        assert.equal((await readyPodsOf(controller, "shop")).length, REPLICAS),
    );
}

/** Returns the pods with this value of the `app` label. */
export async function podsOf(controller: Machine, app: string) {
    return (await listObjects(controller, `pods -l app=${app}`)).map((pod) => ({
        name: pod.metadata.name,
        node: pod.spec?.nodeName ?? "",
        ready: isReady(pod),
        deleting: pod.metadata.deletionTimestamp !== undefined,
    }));
}

export async function readyPodsOf(controller: Machine, app: string) {
    return (await podsOf(controller, app)).filter(({ ready }) => ready);
}

/** Returns each number of ready replicas that the Deployment reported while the action ran. */
export async function replicasDuring(controller: Machine, action: () => Promise<unknown>): Promise<number[]> {
    // The loop restarts the watch, which ends whenever the API server restarts.
    const watch = `while :; do k0s kubectl get deployment shop --watch -o jsonpath="{.kind} {.status.readyReplicas}{'\\n'}"; sleep 2; done`;
    const quoted = shellQuote(`${watch} > /tmp/shop.log`);
    await runOn(controller, `systemd-run -q --unit=watch-shop sh -c ${quoted}`);
    try {
        await action();
    } finally {
        await runOn(controller, "systemctl stop watch-shop; true");
    }
    const lines = (await runOn(controller, "cat /tmp/shop.log")).trimEnd().split("\n");
    // Ignore the Status objects that a broken watch prints.
    return lines.filter((line) => line.startsWith("Deployment")).map((line) => Number(line.split(" ")[1] ?? 0));
}

/** Blocks a drain of the node with the pod `hold`, which takes ten minutes to exit. */
export async function blockDrain(controller: Machine, node: string): Promise<void> {
    const pod = `
apiVersion: v1
kind: Pod
metadata: { name: hold, namespace: default, labels: { app: hold } }
spec:
  nodeName: ${node}
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 600
  tolerations: [{ operator: Exists }]
  containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never, env: [{ name: GRACE, value: 10m }] }]`;
    await apply(controller, pod);
    await kubectl(controller, "wait --for=condition=Ready pod/hold --timeout=120s");
}

/** Undoes `blockDrain`. */
export async function unblockDrain(controller: Machine): Promise<void> {
    await kubectl(controller, "delete pod hold --force --grace-period=0");
}

export async function apply(controller: Machine, manifest: string): Promise<void> {
    await kubectl(controller, `apply -f - <<'EOF'\n${manifest}\nEOF`);
}
