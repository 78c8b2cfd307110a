/** Three ways to bootstrap and upgrade the same lab machines. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { joinByHand } from "../lab/by-hand";
import { eventually } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import type { K0sBinary, Layout } from "../lab/from-blank";
import { GATEWAY, LAB_DIR, type Machine, on, send, startFirstController, WORKER_FLAGS } from "../lab/machines";
import type { Engine } from "../support/engine";
import type { BenchCluster } from "./clusters";
import { stageTable } from "./stages";

const WAIT_SECONDS = 300;

export interface Installer {
    readonly name: string;
    readonly bootstrap: (release: Release) => Promise<unknown>;
    readonly upgrade: (release: Release) => Promise<unknown>;
}

export function withPulumi({ program }: Pick<BenchCluster, "program">, engine: Engine): Installer {
    const up = async (release: Release): Promise<void> => {
        const before = engine.output.length;
        await engine.up(program(release));
        const table = stageTable(engine.output.slice(before).join(""));
        console.log(`Seconds in each stage, to ${release.k0s.version}:\n${table}\n`);
    };
    return { name: "pulumi up", bootstrap: up, upgrade: up };
}

export function withK0sctl(cluster: BenchCluster, k0sctl: string, folder: string): Installer {
    const apply = k0sctlApply(cluster, k0sctl, folder);
    return { name: "k0sctl apply", bootstrap: apply, upgrade: apply };
}

/** `reset`: the machines of `layout` that k0sctl is to remove. */
export type Apply = (release: Release, layout?: Layout, reset?: readonly Machine[]) => Promise<void>;

export function k0sctlApply(cluster: BenchCluster, k0sctl: string, folder: string): Apply {
    return async ({ k0s: { localPath, version }, files }, { controllers, workers } = cluster.layout, reset = []) => {
        const hosts = [...controllers, ...workers].map((machine) => ({
            role: workers.includes(machine) ? "worker" : "controller+worker",
            installFlags: workers.includes(machine) ? WORKER_FLAGS : cluster.controllerFlags,
            ssh: { address: machine.address, user: "root", keyPath: join(LAB_DIR, "key") },
            // Without this, k0sctl ignores the path and has each host download the release.
            uploadBinary: true,
            reset: reset.includes(machine),
            k0sBinaryPath: localPath,
            files: Object.entries(files).map(([dst, { source }]) => ({ src: source, dst })),
        }));
        // The grace period of client.yaml's server. k0sctl would replace it with two minutes, which the server would use up.
        const options = { drain: { gracePeriod: "8s" } };
        const spec = { hosts, options, k0s: { version, config: cluster.k0sConfig } };
        const file = join(folder, "k0sctl.yaml");
        await writeFile(file, JSON.stringify({ apiVersion: "k0sctl.k0sproject.io/v1beta1", kind: "Cluster", spec }));
        const env = {
            ...process.env,
            DISABLE_TELEMETRY: "true",
            DISABLE_UPGRADE_CHECK: "true",
            SSH_KNOWN_HOSTS: join(folder, "known_hosts"),
        };
        await promisify(execFile)(k0sctl, ["apply", "--config", file], { env, maxBuffer: 64 << 20 });
    };
}

export function withScript({ controllers, workers }: Layout): Installer {
    const [first, ...others] = controllers;
    const restart = async (machine: Machine, { version }: K0sBinary): Promise<void> => {
        await on(first, `k0s kubectl drain ${machine.name} --ignore-daemonsets`);
        await on(machine, "k0s stop && cd /usr/local/bin && chmod 755 k0s.next && mv k0s.next k0s && k0s start");
        await eventually(WAIT_SECONDS, async () => {
            await on(first, `k0s kubectl get node ${machine.name} | grep ' Ready' | grep -F ${minorOf(version)}`);
        });
        await on(first, `k0s kubectl uncordon ${machine.name}`);
    };
    return {
        name: "a script of k0s commands",
        async bootstrap({ k0s: { localPath: k0s } }) {
            await startFirstController(first, { externalAddress: GATEWAY });
            for (const machine of others) await joinByHand(machine, first, { k0s });
            await Promise.all(workers.map((machine) => joinByHand(machine, first, { k0s, isWorker: true })));
        },
        async upgrade({ k0s }) {
            const all = [...controllers, ...workers];
            await Promise.all(all.map((machine) => send(machine, k0s.localPath, "/usr/local/bin/k0s.next")));
            for (const machine of all) await restart(machine, k0s);
        },
    };
}

/** The tools return at different points, so each is timed until every k0s runs the version and all Nodes and system pods are Ready. */
export function untilAllReady({ layout, podsPerNode }: BenchCluster, { version }: K0sBinary): Promise<void> {
    const { controllers, workers } = layout;
    const machines = [...controllers, ...workers];
    return eventually(WAIT_SECONDS, async () => {
        const lines = (await on(controllers[0], "k0s kubectl -n kube-system get nodes,pods --no-headers")).split("\n");
        const [nodes, pods = []] = ["node/", "pod/"].map((kind) => lines.filter((line) => line.startsWith(kind)));
        assert.equal(
            nodes?.filter((line) => line.includes(" Ready ") && line.includes(minorOf(version))).length,
            machines.length,
        );
        assert.ok(pods.length >= podsPerNode * machines.length, pods.join("\n"));
        assert.deepEqual(
            pods.filter((line) => !/ 1\/1 +Running /.test(line)),
            [],
        );
        for (const status of await Promise.all(machines.map((machine) => on(machine, "k0s status"))))
            assert.ok(status.includes(version));
    });
}

/** `v1.36.` */
function minorOf(version: string): string {
    return `${version.split(".", 2).join(".")}.`;
}
