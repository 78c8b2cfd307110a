/** Bootstraps and upgrades lab machines with Pulumi, with k0sctl or with a script of k0s commands. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { eventually } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import type { K0sBinary, Layout } from "../lab/from-blank";
import { GATEWAY, type Machine, runOn, upload, startFirstController, WORKER_FLAGS } from "../lab/machines";
import { joinManually } from "../lab/manual-join";
import type { Engine } from "../support/engine";
import type { BenchCluster } from "./clusters";
import { k0sctlApply, k0sctlHost } from "./k0sctl";
import { isRenewedSinceStart, LIST_LEASES, printStartTime } from "./renewed-leases";
import { stageTable } from "./stage-table";

const WAIT_SECONDS = 300;

export interface Installer {
    readonly name: string;
    readonly bootstrap: (release: Release) => Promise<unknown>;
    readonly upgrade: (release: Release) => Promise<unknown>;
}

/** Runs `pulumi up`, and prints the duration of each stage. */
export async function upAndPrintStages(engine: Engine, program: PulumiFn, { k0s }: Release): Promise<void> {
    const outputStart = engine.output.length;
    await engine.up(program);
    const table = stageTable(engine.output.slice(outputStart).join(""));
    console.log(`Seconds in each stage, to ${k0s.version}:\n${table}\n`);
}

export function pulumiInstaller({ program }: BenchCluster, engine: Engine): Installer {
    const up = (release: Release) => upAndPrintStages(engine, program(release), release);
    return { name: "pulumi up", bootstrap: up, upgrade: up };
}

export function k0sctlInstaller(cluster: BenchCluster, k0sctl: string): Installer {
    const apply = (release: Release): Promise<void> => k0sctlApply(k0sctl, k0sctlSpec(cluster, release));
    return { name: "k0sctl apply", bootstrap: apply, upgrade: apply };
}

/** Returns the `spec` of a k0sctl.yaml for the cluster. `reset` lists the machines that k0sctl must remove. */
export function k0sctlSpec(cluster: BenchCluster, { k0s, files }: Release, reset: readonly Machine[] = []): object {
    const { controllers, workers } = cluster.layout;
    const hosts = [...controllers, ...workers].map((machine) => ({
        ...k0sctlHost(machine, { isWorker: workers.includes(machine) }),
        installFlags: workers.includes(machine) ? WORKER_FLAGS : cluster.controllerFlags,
        // Without this, k0sctl ignores `k0sBinaryPath` and has each host download the release.
        uploadBinary: true,
        reset: reset.includes(machine),
        k0sBinaryPath: k0s.localPath,
        files: Object.entries(files).map(([dst, { source }]) => ({ src: source, dst })),
    }));
    // The server in ../lab/client.yaml ignores SIGTERM and has this grace period. k0sctl's default is two minutes.
    const options = { drain: { gracePeriod: "8s" } };
    return { hosts, options, k0s: { version: k0s.version, config: cluster.k0sConfig } };
}

/** The baseline if k0sctl is not available. Runs the k0s commands of a manual installation and upgrade over SSH. */
export function scriptInstaller({ controllers, workers }: Layout): Installer {
    const [firstController, ...otherControllers] = controllers;
    const upgradeNode = async (machine: Machine, { version }: K0sBinary): Promise<void> => {
        await runOn(firstController, `k0s kubectl drain ${machine.name} --ignore-daemonsets`);
        await runOn(machine, "k0s stop && cd /usr/local/bin && chmod 755 k0s.next && mv k0s.next k0s && k0s start");
        const checkUpgraded = `k0s kubectl get node ${machine.name} | grep ' Ready' | grep -F ${minorPrefix(version)}`;
        await eventually(WAIT_SECONDS, () => runOn(firstController, checkUpgraded));
        await runOn(firstController, `k0s kubectl uncordon ${machine.name}`);
    };
    return {
        name: "a script of k0s commands",
        async bootstrap({ k0s: { localPath: k0s } }) {
            await startFirstController(firstController, { externalAddress: GATEWAY });
            for (const machine of otherControllers) await joinManually(machine, firstController, { k0s });
            await Promise.all(workers.map((worker) => joinManually(worker, firstController, { k0s, isWorker: true })));
        },
        async upgrade({ k0s }) {
            const machines = [...controllers, ...workers];
            await Promise.all(machines.map((machine) => upload(machine, k0s.localPath, "/usr/local/bin/k0s.next")));
            for (const machine of machines) await upgradeNode(machine, k0s);
        },
    };
}

/**
 * Waits until every host runs this k0s version, its kubelet has renewed its Lease since k0s started, and all Nodes and
 * system pods are Ready. Every installer is timed until then, because the installers themselves return at different points.
 */
export function waitUntilAllReady({ layout, podsPerNode }: BenchCluster, { version }: K0sBinary): Promise<void> {
    const { controllers, workers } = layout;
    const machines = [...controllers, ...workers];
    const minorVersion = minorPrefix(version);
    return eventually(WAIT_SECONDS, async () => {
        // Read before the statuses, which remain those of the old kubelet until the new one runs.
        const leases = await runOn(controllers[0], LIST_LEASES);
        const listing = await runOn(controllers[0], "k0s kubectl -n kube-system get nodes,pods --no-headers");
        const linesOf = (kind: string) => listing.split("\n").filter((line) => line.startsWith(`${kind}/`));
        const readyNodes = linesOf("node").filter((line) => line.includes(" Ready ") && line.includes(minorVersion));
        const pods = linesOf("pod");
        assert.equal(readyNodes.length, machines.length, `not all Nodes are Ready at ${version}:\n${listing}`);
        assert.ok(pods.length >= podsPerNode * machines.length, `system pods are missing:\n${listing}`);
        const unreadyPods = pods.filter((line) => !/ 1\/1 +Running /.test(line));
        assert.deepEqual(unreadyPods, []);
        const checkHost = async (machine: Machine): Promise<void> => {
            const output = await runOn(machine, `${printStartTime(workers.includes(machine))} && k0s status`);
            assert.ok(output.includes(version), `${machine.name} does not run ${version}:\n${output}`);
            const isRenewed = isRenewedSinceStart(leases, machine.name, Number.parseInt(output, 10));
            assert.ok(isRenewed, `${machine.name}'s Lease is older than its k0s:\n${leases}\n${output}`);
        };
        await Promise.all(machines.map(checkHost));
    });
}

/** For example, returns "v1.36." for "v1.36.3+k0s.2". */
function minorPrefix(version: string): string {
    return `${version.split(".", 2).join(".")}.`;
}
