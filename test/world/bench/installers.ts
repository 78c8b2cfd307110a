/** Bootstraps and upgrades lab machines with Pulumi, with k0sctl or with a script of k0s commands. */
import assert from "node:assert/strict";
import { joinManually } from "../lab/manual-join";
import { eventually } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import type { K0sBinary, Layout } from "../lab/from-blank";
import { GATEWAY, type Machine, runOn, upload, startFirstController, WORKER_FLAGS } from "../lab/machines";
import type { Engine } from "../support/engine";
import type { BenchCluster } from "./clusters";
import { k0sctlApply, k0sctlHost } from "./k0sctl";
import { stageTable } from "./stage-table";

const WAIT_SECONDS = 300;

export interface Installer {
    readonly name: string;
    readonly bootstrap: (release: Release) => Promise<unknown>;
    readonly upgrade: (release: Release) => Promise<unknown>;
}

/** Prints the duration of each stage after every `pulumi up`. */
export function pulumiInstaller({ program }: Pick<BenchCluster, "program">, engine: Engine): Installer {
    const up = async (release: Release): Promise<void> => {
        const outputStart = engine.output.length;
        await engine.up(program(release));
        const table = stageTable(engine.output.slice(outputStart).join(""));
        console.log(`Seconds in each stage, to ${release.k0s.version}:\n${table}\n`);
    };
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
        ...k0sctlHost(machine, workers.includes(machine)),
        installFlags: workers.includes(machine) ? WORKER_FLAGS : cluster.controllerFlags,
        // Without this, k0sctl ignores `k0sBinaryPath` and has each host download the release.
        uploadBinary: true,
        reset: reset.includes(machine),
        k0sBinaryPath: k0s.localPath,
        files: Object.entries(files).map(([dst, { source }]) => ({ src: source, dst })),
    }));
    // This is the grace period of the server in client.yaml, which ignores SIGTERM. k0sctl's default is two minutes.
    const options = { drain: { gracePeriod: "8s" } };
    return { hosts, options, k0s: { version: k0s.version, config: cluster.k0sConfig } };
}

export function scriptInstaller({ controllers, workers }: Layout): Installer {
    const [first, ...others] = controllers;
    const upgradeNode = async (machine: Machine, { version }: K0sBinary): Promise<void> => {
        await runOn(first, `k0s kubectl drain ${machine.name} --ignore-daemonsets`);
        await runOn(machine, "k0s stop && cd /usr/local/bin && chmod 755 k0s.next && mv k0s.next k0s && k0s start");
        await eventually(WAIT_SECONDS, async () => {
            await runOn(
                first,
                `k0s kubectl get node ${machine.name} | grep ' Ready' | grep -F ${minorVersionPrefix(version)}`,
            );
        });
        await runOn(first, `k0s kubectl uncordon ${machine.name}`);
    };
    return {
        name: "a script of k0s commands",
        async bootstrap({ k0s: { localPath: k0s } }) {
            await startFirstController(first, { externalAddress: GATEWAY });
            for (const machine of others) await joinManually(machine, first, { k0s });
            await Promise.all(workers.map((machine) => joinManually(machine, first, { k0s, isWorker: true })));
        },
        async upgrade({ k0s }) {
            const all = [...controllers, ...workers];
            await Promise.all(all.map((machine) => upload(machine, k0s.localPath, "/usr/local/bin/k0s.next")));
            for (const machine of all) await upgradeNode(machine, k0s);
        },
    };
}

/**
 * Waits until every host runs this k0s version, and all Nodes and system pods are Ready. Every installer is timed until
 * then, because the installers themselves return at different points.
 */
export function waitUntilAllReady({ layout, podsPerNode }: BenchCluster, { version }: K0sBinary): Promise<void> {
    const { controllers, workers } = layout;
    const machines = [...controllers, ...workers];
    return eventually(WAIT_SECONDS, async () => {
        const lines = (await runOn(controllers[0], "k0s kubectl -n kube-system get nodes,pods --no-headers")).split(
            "\n",
        );
        const [nodes, pods = []] = ["node/", "pod/"].map((kind) => lines.filter((line) => line.startsWith(kind)));
        assert.equal(
            nodes?.filter((line) => line.includes(" Ready ") && line.includes(minorVersionPrefix(version))).length,
            machines.length,
        );
        assert.ok(pods.length >= podsPerNode * machines.length, pods.join("\n"));
        assert.deepEqual(
            pods.filter((line) => !/ 1\/1 +Running /.test(line)),
            [],
        );
        for (const status of await Promise.all(machines.map((machine) => runOn(machine, "k0s status"))))
            assert.ok(status.includes(version));
    });
}

/** For example, returns "v1.36." for "v1.36.3+k0s.2". */
function minorVersionPrefix(version: string): string {
    return `${version.split(".", 2).join(".")}.`;
}
