/** Deploys and observes the workloads in pods.yaml: the Deployment `shop` and the DaemonSet `agent`. */
import assert from "node:assert/strict";
import { eventually } from "./checks";
import { isReady, kubectl } from "./inspect";
import { type Machine, runOn, readLabFile } from "./machines";

const START_SECONDS = 60;
/** The replicas of the Deployment in pods.yaml, and the `minAvailable` of its disruption budget. */
export const REPLICAS = 3;
export const MIN_AVAILABLE = 2;

/** Applies pods.yaml, and waits until the pods of the Deployment and the DaemonSet are Ready. */
export async function startPods(machine: Machine): Promise<void> {
    await apply(machine, await readLabFile("pods.yaml"));
    await waitForDeployment(machine);
    await eventually(START_SECONDS, async () => {
        const agents = (await podsOf(machine, "agent")).filter(({ ready }) => ready);
        const { items } = await kubectl(machine, "get nodes");
        assert.deepEqual(agents.map(({ node }) => node).sort(), items.map(({ metadata }) => metadata.name).sort());
    });
}

/** Creates the objects of pods.yaml with a kubeconfig, and waits until `machine` reports the Deployment as Ready. */
export async function deployWith(kubeconfig: string, machine: Machine): Promise<void> {
    const { KubeConfig, KubernetesObjectApi, loadAllYaml } = await import("@kubernetes/client-node");
    const config = new KubeConfig();
    config.loadFromString(kubeconfig);
    const api = KubernetesObjectApi.makeApiClient(config);
    for (const object of loadAllYaml(await readLabFile("pods.yaml"))) await api.create(object);
    await waitForDeployment(machine);
}

function waitForDeployment(machine: Machine): Promise<void> {
    return eventually(START_SECONDS, async () => {
        assert.equal((await podsOf(machine, "shop")).filter(({ ready }) => ready).length, REPLICAS);
    });
}

export interface PodInfo {
    readonly name: string;
    readonly node: string;
    readonly ready: boolean;
    readonly deleting: boolean;
}

/** Returns the pods with this value of the `app` label. */
export async function podsOf(machine: Machine, app: string): Promise<PodInfo[]> {
    const { items } = await kubectl(machine, `get pods -l app=${app}`);
    return items.map((pod) => ({
        name: pod.metadata.name,
        node: pod.spec?.nodeName ?? "",
        ready: isReady(pod),
        deleting: pod.metadata.deletionTimestamp !== undefined,
    }));
}

/** Returns each number of ready replicas that the Deployment reported while the action ran. */
export async function replicasDuring(machine: Machine, action: () => Promise<unknown>): Promise<number[]> {
    // The loop restarts the watch, which ends whenever the API server restarts.
    const get = `while :; do k0s kubectl get deployment shop --watch -o jsonpath="{.kind} {.status.readyReplicas}{'\\n'}"; sleep 2; done`;
    await runOn(machine, `systemd-run -q --unit=watch-shop sh -c '${get.replaceAll("'", `'\\''`)} > /tmp/shop.log'`);
    try {
        await action();
    } finally {
        await runOn(machine, "systemctl stop watch-shop; true");
    }
    const lines = (await runOn(machine, "cat /tmp/shop.log")).trimEnd().split("\n");
    // Ignore the Status objects that a broken watch prints.
    return lines.filter((line) => line.startsWith("Deployment")).map((line) => Number(line.split(" ")[1] ?? 0));
}

/** Blocks a drain of the node with the pod `hold`, whose finalizer stays until `release` is called. */
export async function blockDrain(machine: Machine, node: string): Promise<{ release: () => Promise<void> }> {
    const pod = `
apiVersion: v1
kind: Pod
metadata: { name: hold, namespace: default, labels: { app: hold }, finalizers: [lab/hold] }
spec:
  nodeName: ${node}
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  tolerations: [{ operator: Exists }]
  containers: [{ name: app, image: lab-app:1, imagePullPolicy: Never }]`;
    await apply(machine, pod);
    const release = async (): Promise<void> => {
        await runOn(machine, `k0s kubectl patch pod hold --type merge -p '{"metadata":{"finalizers":null}}'`);
    };
    return { release };
}

export async function apply(machine: Machine, manifest: string): Promise<void> {
    await runOn(machine, `k0s kubectl apply -f - <<'EOF'\n${manifest}\nEOF`);
}
