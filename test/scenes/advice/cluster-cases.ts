import assert from "node:assert/strict";
import { RESOURCES, type Simulation } from "../../world/sim";
import { createAutopilotPlan } from "../../world/engine/manual-changes";
import type { AdviceCase, Operator } from "./operator";

/** Refusals about the rest of the cluster. */
export const CLUSTER_CASES: readonly AdviceCase[] = [
    {
        topic: "unhealthy-bystander",
        title: "deleting the Node of a machine that is gone",
        running: ["w1"],
        async play(operator, sim) {
            await refuseBesideDeadWorker(operator, sim);
            operator.runAdvised("c1", /`(kubectl delete [^`]+)`/);
            operator.unmanaged.delete("w1");
        },
    },
    {
        topic: "unhealthy-bystander",
        title: "tolerating the NotReady worker",
        running: ["w1"],
        async play(operator, sim) {
            await refuseBesideDeadWorker(operator, sim);
            operator.setAdvisedInput("w2", /^ +(preflight: .+)$/m);
            await operator.up();
            sim.getHost("w1").powerOn();
        },
    },
    {
        topic: "unhealthy-bystander",
        title: "tolerating the NotReady worker for a deleted controller",
        running: ["c2", "w1"],
        async play(operator, sim) {
            await operator.adopt("c2", { allowStrandedWorkers: true });
            sim.getHost("w1").powerOff();
            operator.program.delete("c2");
            await operator.expectRefusal();
            operator.quote(/restore it/);
            operator.setAdvisedInput("c2", /^ +(preflight: .+)$/m);
            await operator.adopt("c2", { allowStrandedWorkers: true });
            operator.program.delete("c2");
            await operator.up();
            sim.getHost("w1").powerOn();
        },
    },
    {
        topic: "stranded-workers",
        title: "runbook, before removing the worker's controller",
        running: ["c2", "w1"],
        async play(operator) {
            operator.declare("w1");
            await operator.adopt("c1");
            operator.program.delete("c1");
            await operator.expectRefusal();
            operator.followRunbook("w1", /./);
        },
    },
    {
        topic: "stranded-workers",
        title: "editing a kubelet.conf that names an unknown server",
        running: ["w1"],
        async play(operator, sim) {
            const host = await operator.adopt("w1");
            const setServer = (path: string, machine: string): void => {
                const server = `server: https://${sim.getHost(machine).address}:6443`;
                host.files.write(path, (host.files.text(path) ?? "").replace(/server: \S+/, server));
            };
            setServer("/var/lib/k0s/kubelet.conf", "w2");
            host.killK0s();
            await operator.expectRefusal();
            setServer(operator.quote(/set `server:` in (\S+) to a healthy controller/), "c1");
            operator.runAdvised("w1", /`(systemctl [^`]+)`/);
        },
    },
    {
        topic: "lock-held",
        title: "adopting the stale lock",
        async play(operator, sim) {
            await refuseStaleLock(operator, sim);
            operator.declare("c2", { lock: { [operator.quote(/`lock\.(\w+): true`/)]: true } });
        },
    },
    {
        topic: "lock-held",
        title: "deleting the Lease",
        async play(operator, sim) {
            await refuseStaleLock(operator, sim);
            operator.runAdvised("c1", /`(kubectl [^`]+)`/);
        },
    },
    {
        topic: "version-mismatch",
        title: "runbook, abandoning an autopilot plan",
        async play(operator, sim) {
            createAutopilotPlan(sim);
            operator.declare("w1");
            await operator.expectRefusal();
            operator.followRunbook("c1", /the plan is given up/);
        },
    },
    {
        topic: "storage",
        title: "runbook",
        config: "spec:\n  storage:\n    type: kine\n  telemetry:\n    enabled: false\n",
        async play(operator, sim) {
            operator.declare("w1");
            await operator.expectRefusal();
            operator.followRunbook("c1", /./);
            assert.equal(
                sim.getHost("c1").files.text("/etc/k0s/k0s.yaml"),
                "spec:\n  telemetry:\n    enabled: false\n",
            );
            // The program now refers to the cluster that these commands create.
            await operator.wait();
            sim.world.clusters.shift();
        },
    },
];

async function refuseBesideDeadWorker(operator: Operator, sim: Simulation): Promise<void> {
    sim.getHost("w1").powerOff();
    operator.declare("w2");
    await operator.expectRefusal();
}

async function refuseStaleLock(operator: Operator, sim: Simulation): Promise<void> {
    const now = new Date().toISOString();
    sim.cluster.store.create(RESOURCES.leases, {
        metadata: {
            name: "pulumi-mke-control-plane",
            namespace: "kube-system",
            labels: { "app.kubernetes.io/managed-by": "pulumi-mke" },
        },
        spec: {
            holderIdentity: "organization/project/other/c9",
            leaseDurationSeconds: 60,
            acquireTime: now,
            renewTime: now,
        },
    });
    operator.declare("c2");
    await operator.expectRefusal();
}
