/** Compares a single replica's downtime in a replacement of its worker with that in `kubectl drain`, on real k0s. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { MkeWorkerNode } from "pulumi-mke";
import { eventually } from "../lab/checks";
import { binaryIn } from "../lab/from-blank";
import { kubectl } from "../lab/inspect";
import {
    buildImage,
    c1,
    labKey,
    type Machine,
    PREFLIGHT,
    runOn,
    startFirstController,
    w1,
    w2,
    w3,
    WORKER_FLAGS,
    writeFileCommand,
} from "../lab/machines";
import { readyPodsOf } from "../lab/pods";
import { PrivateRegistry } from "../lab/private-registry";
import type { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { bootWithImage, withLab } from "./clusters";
import { type Figure, median, notMeasured, ratio } from "./figures";
import { repeat } from "./measure";
import { withEngine } from "./setup";

const APP = "till";
const PULL_SECONDS = 20;
const MAX_RATIO = 0.4;
const WAIT_SECONDS = 180;
const LOG = "/tmp/pods.log";
/** Logs each change of a pod as `milliseconds,name,deletionTimestamp,readiness`. Kubernetes' own times are whole seconds. */
const WATCH_SCRIPT = `
k0s kubectl get pods -l app=${APP} --watch \\
    -o jsonpath='{.metadata.name},{.metadata.deletionTimestamp},{.status.conditions[?(@.type=="Ready")].status}{"\\n"}' |
    while read -r line; do echo "$(date +%s%3N),$line"; done > ${LOG}`;

export async function benchSingleReplica(runs: number): Promise<Figure[]> {
    const cli = findPulumi();
    if (binaryIn("K0S_BINARY") === undefined || cli === undefined)
        return notMeasured("a single replica's downtime", "K0S_BINARY and the Pulumi CLI");
    const results = await repeat(runs, () =>
        withLab(async (folder) => {
            const image = join(folder, "image.tar");
            await buildImage(image);
            for (const machine of [c1, w1, w2, w3]) await bootWithImage(machine, image);
            await startFirstController(c1);
            const registry = await PrivateRegistry.start();
            return withEngine(cli, {}, (engine) => measureBoth(engine, registry)).finally(() => registry.close());
        }),
    );
    const name = `a single replica's downtime in a replacement, with a pull of ${PULL_SECONDS} s`;
    const goal = { maxRatio: MAX_RATIO, baselineName: "kubectl drain", unit: "s" };
    return [ratio(name, median(results, "replacement"), median(results, "drain"), goal)];
}

/** The pod moves from w1 to w2 in a replacement, and on to w3 in a drain. Neither target has its image. */
async function measureBoth(
    engine: Engine,
    registry: PrivateRegistry,
): Promise<Record<"replacement" | "drain", number>> {
    const up = (workers: Readonly<Record<string, Machine>>): Promise<unknown> =>
        engine.up(async () => {
            for (const [name, { address }] of Object.entries(workers))
                new MkeWorkerNode(name, {
                    host: address,
                    cluster: { controllers: [c1.address] },
                    connection: { user: "root", privateKey: await labKey() },
                    preflight: PREFLIGHT,
                    installFlags: WORKER_FLAGS,
                });
        });
    for (const machine of [w1, w2, w3]) await registry.connect(machine);
    await up({ worker: w1 });
    await registry.deploy(c1, { name: APP });
    registry.pullSeconds = PULL_SECONDS;

    const replacement = await downtimeOf(() => up({ worker: w2 }), w2);
    await up({ worker: w2, spare: w3 });
    const drain = await downtimeOf(() => kubectl(c1, `drain ${w2.name} --ignore-daemonsets`), w3);
    assert.ok(drain >= PULL_SECONDS, `the drain's ${drain} s do not include a pull`);
    return { replacement, drain };
}

/** The seconds from the pod's eviction until its replacement is Ready, in which a Service would have no ready endpoint. */
async function downtimeOf(move: () => Promise<unknown>, target: Machine): Promise<number> {
    const readChanges = async () =>
        (await runOn(c1, `cat ${LOG}`)).match(/.+/g)?.map((line) => {
            const [time, name, deletedAt, readiness] = line.split(",");
            return { time: Number(time), name, isDeleted: deletedAt !== "", isReady: readiness === "True" };
        }) ?? [];
    const start = "systemd-run -q --collect --unit=watch-pods sh /tmp/watch-pods.sh";
    await runOn(c1, `rm -f ${LOG} && ${writeFileCommand("/tmp/watch-pods.sh", WATCH_SCRIPT)} && ${start}`);
    await eventually(WAIT_SECONDS, async () => {
        assert.ok((await readChanges()).some(({ isReady }) => isReady));
    });
    await move();
    let seconds = NaN;
    await eventually(WAIT_SECONDS, async () => {
        const changes = await readChanges();
        const eviction = changes.find(({ isDeleted }) => isDeleted);
        const recovery = changes.find(({ name, isReady }) => isReady && name !== eviction?.name);
        assert.ok(eviction !== undefined && recovery !== undefined, JSON.stringify(changes));
        seconds = (recovery.time - eviction.time) / 1000;
    });
    await runOn(c1, "systemctl stop watch-pods");
    const nodes = (await readyPodsOf(c1, APP)).filter(({ deleting }) => !deleting).map(({ node }) => node);
    assert.deepEqual(nodes, [target.name]);
    return seconds;
}
