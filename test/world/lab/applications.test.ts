/** Tests that replacing and rebooting workers keeps applications available and protects local volumes. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { ACCEPT_DEGRADED_ENV } from "../../../provider/model/checks/health";
import { assertCluster } from "./checks";
import { Clients } from "./client";
import { ClientLogs } from "./client-logs";
import { addMachine, type DefaultCluster, releaseOf } from "./default-cluster";
import { backgroundTasksOfSuite, describeOnDefaultCluster, timedUp } from "./default-suite";
import { jsonPath, kubectl } from "./inspect";
import { k0sUnderTest } from "./lab";
import { c1, type Machine, readLabFile, w1, w2, w3, w4 } from "./machines";
import { apply, readyPodsOf } from "./pods";
import { RebootEmulator } from "./reboot-emulator";

/**
 * A drain does not evict DaemonSet pods. This taint stops the node's client pod, whose requests would otherwise fail
 * while the node goes down.
 */
const drain = { evictTaint: "example.com/evict=true:NoExecute" };
/** Patches the Deployment `web` of client.yaml, so that its pods run only on workers and take 30 s to start. */
const SLOW_WEB = {
    replicas: 2,
    template: {
        spec: {
            tolerations: null,
            containers: [
                {
                    name: "web",
                    command: ["sh", "-c", "sleep 30; echo hello > /run/index.html; exec httpd -f -p 8080 -h /run"],
                },
            ],
        },
    },
    strategy: { rollingUpdate: { maxSurge: 2 } },
};
const labels = { app: "spread" };
/** Four replicas that must be spread evenly over the workers. */
const SPREAD_DEPLOYMENT = {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "spread" },
    spec: {
        replicas: 4,
        selector: { matchLabels: labels },
        template: {
            metadata: { labels },
            spec: {
                terminationGracePeriodSeconds: 1,
                nodeSelector: { pool: "a" },
                topologySpreadConstraints: [
                    {
                        maxSkew: 1,
                        topologyKey: "kubernetes.io/hostname",
                        whenUnsatisfiable: "DoNotSchedule",
                        labelSelector: { matchLabels: labels },
                    },
                ],
                containers: [
                    { name: "app", image: "lab-tools:1", imagePullPolicy: "Never", command: ["sleep", "inf"] },
                ],
            },
        },
    },
};

describeOnDefaultCluster("applications on a default cluster", [c1], (lab) => {
    let cluster: DefaultCluster;
    let logs: ClientLogs;
    const backgroundTasks = backgroundTasksOfSuite();

    /** Returns the Node of each of the app's pods that is Ready and not being deleted. */
    async function nodesServing(app: string): Promise<string[]> {
        const serving = (await readyPodsOf(c1, app)).filter(({ deleting }) => !deleting);
        return serving.map(({ node }) => node).sort();
    }

    async function up(step: string, workers: readonly Machine[]): Promise<void> {
        await timedUp(lab(), step, { ...cluster, workers });
        await assertCluster({ ...cluster, workers });
    }

    it("runs a Deployment that takes 30 s to start and has no disruption budget", async () => {
        const release = await releaseOf(k0sUnderTest());
        cluster = { controllers: [c1], workers: [], release, pool: { drain, labels: { pool: "a" } } };
        for (const machine of [w2, w3, w4]) await addMachine(machine);
        await up("the bootstrap", [w1, w2]);
        await Clients.start(c1, [w1, w2]);
        await apply(c1, JSON.stringify(SPREAD_DEPLOYMENT));
        await kubectl(c1, "delete pdb web");
        await kubectl(c1, `patch deployment web -p '${JSON.stringify({ spec: SLOW_WEB })}'`);
        await kubectl(c1, "rollout status deployment/web --timeout=120s");
        logs = new ClientLogs([w1, w2, w3, w4]);
        backgroundTasks.push(logs);
        await kubectl(c1, "-n kube-system rollout status deployment/coredns --timeout=120s");
        assert.equal((await nodesServing("web")).length, 2);
    });

    it("replaces all workers without a failed request, although a topology spread counts the cordoned Nodes", async () => {
        const since = Date.now();
        await up("the replacement", [w3, w4]);
        assert.equal((await nodesServing("web")).length, 2);
        assert.deepEqual(await nodesServing("spread"), ["w3", "w3", "w4", "w4"]);
        await logs.assertServed(since);
    });

    it("reboots all workers without a failed request", async () => {
        const reboots = new RebootEmulator([w3, w4]);
        backgroundTasks.push(reboots);
        cluster = { ...cluster, pool: { ...cluster.pool, maintenance: { id: "1", reboot: "always" } } };
        const since = Date.now();
        await up("the rolling reboot", [w3, w4]);
        assert.deepEqual([...reboots.rebooted].sort(), ["w3", "w4"]);
        await logs.assertServed(since);
    });

    it("refuses to replace the worker with a StatefulSet's only volume, and reverts in one run", async () => {
        await kubectl(c1, "delete deployment spread web");
        await apply(c1, await readLabFile("applications.yaml"));
        await kubectl(c1, "rollout status statefulset/db --timeout=120s");
        const containerId = () => jsonPath(c1, "pod db-0", "{.status.containerStatuses[0].containerID}");
        const before = await containerId();
        await assert.rejects(
            up("the refusal", [w1, w4]),
            /StatefulSet default\/db\) exists only on Node w3[^]*ACCEPT_DEGRADED=w3 pulumi up/,
        );
        await up("the revert", [w3, w4]);
        assert.deepEqual([await containerId(), await nodesServing("db")], [before, ["w3"]]);
    });

    it("replaces the worker with the only volume when the override is set, and warns about the StatefulSet", async () => {
        await assert.rejects(up("the refusal", [w2, w4]), /exists only on Node w3/);
        // PULUMI_MKE_ACCEPT_DEGRADED turns the failed checks of the listed nodes into warnings.
        process.env[ACCEPT_DEGRADED_ENV] = "w3";
        await up("the override", [w2, w4]).finally(() => Reflect.deleteProperty(process.env, ACCEPT_DEGRADED_ENV));
        assert.match(lab().engine.output.join("\n"), /warning: .*\s+StatefulSet default\/db has 0 of 1 Ready pods/);
    });
});
