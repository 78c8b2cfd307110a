/** Times each CLI command and each resource operation on a small and on a large simulated cluster. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { PASSPHRASE_ENV_VAR } from "../../../provider/model/recovery/restore";
import { EXIT, type ExitCode } from "../../../cli/terminal";
import type { NodeKind } from "../../../provider/model/inputs";
import { root } from "../support/root";
import { withProcess } from "./bench-process";
import { type Figure, withoutGoal } from "./figures";
import { startStopwatch } from "./measure";
import type { DeclaredNode, StoredNode } from "./provider-process";
import { withTempFolder } from "./setup";
import type { SshHost } from "./simulation-process";

const SMALL_WORKER_COUNT = 7;

interface Hosts {
    readonly controllers: readonly SshHost[];
    readonly workers: readonly SshHost[];
}

/** Seconds, by the name of the command or operation. */
type Times = Record<string, number>;

export async function benchCommands(workerCount: number): Promise<Figure[]> {
    const small = await timeAll(SMALL_WORKER_COUNT);
    const large = await timeAll(workerCount);
    const format = (seconds = NaN): string => `${seconds.toFixed(1)} s`;
    return Object.entries(large).map(([name, seconds]) =>
        withoutGoal(
            `${name}, ${workerCount} workers`,
            format(seconds),
            `${SMALL_WORKER_COUNT}: ${format(small[name])}`,
        ),
    );
}

function timeAll(workerCount: number): Promise<Times> {
    return withProcess("simulation-process", async (callSimulation) => {
        const hosts = await callSimulation("start", workerCount);
        return { ...(await withTempFolder((folder) => timeCommands(hosts, folder))), ...(await timeOperations(hosts)) };
    });
}

async function timeCommands({ controllers, workers }: Hosts, folder: string): Promise<Times> {
    const [controller, worker] = [firstOf(controllers), firstOf(workers)];
    const entryOf = ({ host, connection: { user, port } }: SshHost) => ({
        host,
        connection: { user, port, keyPath: "key" },
    });
    const hostsFile = stringify({ controllers: controllers.map(entryOf), workers: workers.map(entryOf) });
    await writeFile(join(folder, "hosts.yaml"), hostsFile);
    await writeFile(join(folder, "key"), controller.connection.privateKey, { mode: 0o600 });

    const times: Times = {};
    const time = (name: string, args: readonly string[], expected: ExitCode = EXIT.success): void => {
        const stop = startStopwatch();
        const { status, stderr } = spawnSync(process.execPath, [join(root, "dist/cli/main.js"), name, ...args], {
            cwd: folder,
            env: { ...process.env, [PASSPHRASE_ENV_VAR]: "the benchmark's passphrase" },
            stdio: ["ignore", "ignore", "pipe"],
            encoding: "utf8",
        });
        times[name] = stop().seconds;
        assert.equal(status, expected, `${name}: ${stderr}`);
    };
    time("convert", ["hosts.yaml"]);
    time("inspect", []);
    time("explain", ["lock-held", "hosts.yaml", "--node", worker.host]);
    time("kubeconfig", []);
    time("backup", ["--to", "backups"]);
    const archive = join("backups", firstOf(await readdir(join(folder, "backups"))));
    // The plan reads the archive and every host, and then refuses, because the cluster has quorum.
    time("restore", ["--from", archive, "--on", controller.host], EXIT.refused);
    time("defrag", []);
    return times;
}

function timeOperations({ controllers, workers }: Hosts): Promise<Times> {
    const declare = (kind: NodeKind, hosts: readonly SshHost[]): DeclaredNode[] =>
        hosts.map(({ host, connection }) => ({
            kind,
            args: { host, connection, owner: `organization/project/stack/${host}`, cluster: { controllers } },
        }));
    const declared = { controller: declare("controller", controllers), worker: declare("worker", workers) };
    const kinds = ["controller", "worker"] as const;
    return withProcess("provider-process", async (callProvider) => {
        const times: Times = {};
        const stored: Record<NodeKind, StoredNode[]> = { controller: [], worker: [] };
        for (const kind of kinds) {
            const { created, cost } = await callProvider("create", declared[kind]);
            times[`adopt all ${kind}s`] = cost.seconds;
            stored[kind] = created;
        }
        for (const kind of kinds) {
            await callProvider("disconnect");
            times[`refresh all ${kind}s`] = (await callProvider("read", stored[kind])).seconds;
        }
        for (const kind of kinds) {
            const { args } = firstOf(declared[kind]);
            const isFirst = ({ outs }: StoredNode): boolean => outs["host"] === args["host"];
            const labelled = { ...args, labels: { zone: "a" } };
            await callProvider("disconnect");
            const update = await callProvider("update", firstOf(stored[kind].filter(isFirst)), labelled);
            times[`label a ${kind}`] = update.seconds;
            await callProvider("disconnect");
            const removal = await callProvider("delete", firstOf(stored[kind].filter((node) => !isFirst(node))));
            times[`remove a ${kind}`] = removal.seconds;
        }
        return times;
    });
}

function firstOf<T>([first]: readonly T[]): T {
    return first ?? assert.fail("the list is empty");
}
