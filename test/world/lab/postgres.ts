/** The CloudNativePG operator and the database of postgres.yaml, in a default cluster whose controller is c1. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { eventually } from "./checks";
import { type ClientDaemonSet, type ClientRequest, longestGapSeconds } from "./client-logs";
import { BUNDLES } from "./default-cluster";
import { kubectl } from "./inspect";
import { c1, type Machine, placeImage, readLabFile, runOn, upload } from "./machines";
import { apply } from "./pods";

export const IMAGES = join(BUNDLES, "postgres.tar");
/** The DaemonSet `writer` inserts rows, and prints `ok` and the ID of each row that the database acknowledges. */
export const WRITERS: ClientDaemonSet = { name: "writer", served: /^ok \d+$/ };

const OPERATOR_IMAGE = "docker.io/library/lab-cnpg:1";
/** The operator's limit of 0.1 CPU and its probes' timeout of 1 s are too tight if all machines share two cores. */
const OPERATOR_PATCH = {
    name: "manager",
    image: OPERATOR_IMAGE,
    imagePullPolicy: "Never",
    env: [{ name: "OPERATOR_IMAGE_NAME", value: OPERATOR_IMAGE }],
    resources: { limits: null },
    livenessProbe: { timeoutSeconds: 10 },
    readinessProbe: { timeoutSeconds: 10 },
    startupProbe: { timeoutSeconds: 10 },
};
const VOLUME_PATH = "/srv/postgres";

/** Runs kubectl, and returns the non-empty lines of its output. */
async function kubectlLines(command: string): Promise<string[]> {
    return (await kubectl(c1, command)).split("\n").filter((line) => line !== "");
}

/** Copies the images to a blank machine, and creates the directory of its volume. */
export async function prepareForPostgres(machine: Machine): Promise<void> {
    await placeImage(machine, IMAGES);
    await runOn(machine, `mkdir ${VOLUME_PATH}`);
}

/** Creates one local PersistentVolume for each worker, which need not have joined yet. */
export async function createVolumes(workers: readonly Machine[]): Promise<void> {
    const items = workers.map(({ name }) => {
        const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [name] }];
        const spec = {
            storageClassName: "local",
            capacity: { storage: "1Gi" },
            accessModes: ["ReadWriteOnce"],
            local: { path: VOLUME_PATH },
            nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
        };
        return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec };
    });
    await apply(c1, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
}

export async function startOperator(manifest: string): Promise<void> {
    await upload(c1, manifest, "/root/operator.yaml");
    await kubectl(c1, "apply --server-side -f /root/operator.yaml");
    const patch = JSON.stringify({ spec: { template: { spec: { containers: [OPERATOR_PATCH] } } } });
    await kubectl(c1, `-n cnpg-system patch deployment cnpg-controller-manager -p '${patch}'`);
    await kubectl(c1, "-n cnpg-system rollout status deployment/cnpg-controller-manager --timeout=300s");
}

/** With a `storageClass`, each instance has a second claim for its write-ahead log. */
export async function startDatabase(instances = 3, storageClass?: string): Promise<void> {
    const volume = `{ size: 1Gi, storageClass: ${storageClass ?? ""} }`;
    const manifest = (await readLabFile("postgres.yaml"))
        .replace("instances: 3", `instances: ${instances}`)
        .replace(/storage: .*/, (line) => (storageClass ? `storage: ${volume}\n  walStorage: ${volume}` : line));
    // The operator's webhook is reachable only some time after its pod is Ready.
    await eventually(120, () => apply(c1, manifest));
    await kubectl(c1, `wait cluster/pg --for=jsonpath='{.status.readyInstances}'=${instances} --timeout=600s`);
    await kubectl(c1, "rollout status daemonset/writer --timeout=120s");
}

/** Asserts that each of the workers runs a Ready instance, and that the operator reports a healthy cluster. */
export async function assertInstancesOn(workers: readonly Machine[]): Promise<void> {
    const columns = `'N:.spec.nodeName,R:.status.conditions[?(@.type=="Ready")].status'`;
    const pods = await kubectlLines(`get pods -l cnpg.io/podRole=instance --no-headers -o custom-columns=${columns}`);
    assert.deepEqual(
        pods.map((line) => line.replace(/ +/, " ")).sort(),
        workers.map(({ name }) => `${name} True`).sort(),
    );
    await kubectl(c1, "wait cluster/pg --for=condition=Ready --timeout=60s");
}

/** Returns the UIDs and deletion timestamps of the database's pods and claims. */
export function podsAndClaims(): Promise<string[]> {
    const columns = "NAME:.metadata.name,UID:.metadata.uid,DELETED:.metadata.deletionTimestamp";
    return kubectlLines(`get pods,pvc -l cnpg.io/cluster=pg -o custom-columns=${columns}`);
}

/** Resolves with the name of the first claim whose deletion is requested. */
export async function firstDeletedClaim(): Promise<string> {
    const watch = `k0s kubectl get pvc --watch -o jsonpath='{.metadata.name} {.metadata.deletionTimestamp}{"\\n"}'`;
    const line = await runOn(c1, `grep -m 1 ' .' <(${watch} 2>/dev/null)`);
    return line.split(" ")[0] ?? "";
}

/** Asserts that every instance has every row that was acknowledged. */
export async function assertRowsKept(writes: readonly ClientRequest[], instanceCount = 3): Promise<void> {
    const acknowledged = writes.filter(({ isServed }) => isServed).map(({ body }) => body.slice("ok ".length));
    assert.notEqual(acknowledged.length, 0);
    const instances = await kubectlLines("get pods -l cnpg.io/podRole=instance -o name");
    assert.equal(instances.length, instanceCount);
    for (const pod of instances) {
        // Replication is asynchronous.
        await eventually(30, async () => {
            const rows = new Set(await kubectlLines(`exec ${pod} -c postgres -- psql app -Atc 'select id from rows'`));
            const lost = acknowledged.filter((id) => !rows.has(id));
            assert.deepEqual(lost, [], `${pod} lacks ${lost.length} acknowledged rows`);
        });
    }
}

/** Summarises the failed writes and the longest outage since the timestamp `since`. */
export function describeWrites(writes: readonly ClientRequest[], since: number): string {
    const recent = writes.filter(({ time }) => time >= since);
    const served = recent.filter(({ isServed }) => isServed).map(({ time }) => time);
    const gap = longestGapSeconds([since, ...served]);
    return `${recent.length - served.length} of ${recent.length} writes failed; the longest outage took ${gap.toFixed(0)} s`;
}
