/** Replaces all three controllers of a lab cluster behind a load balancer, with k0sctl and with Pulumi. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { untilNodesAreSteady } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import { binaryIn, clusterProgram, type Layout } from "../lab/from-blank";
import { membersSeenFrom } from "../lab/inspect";
import { c1, c2, c3, c4, c5, destroyLab, machineAt, on, w1 } from "../lab/machines";
import { Writer } from "../lab/writer";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, minimalCluster, onBlankMachines } from "./clusters";
import { type Apply, k0sctlApply, untilAllReady, withPulumi } from "./installers";
import { type Figure, medianRatio, notMeasured, secondsOf } from "./table";

const BEFORE: Layout = { controllers: [c1, c2, c3], workers: [w1], isKeyedByPosition: true };
const AFTER: Layout = { ...BEFORE, controllers: [c4, c5, machineAt("c6", 16)] };
const BOTH: Layout = { ...BEFORE, controllers: [...BEFORE.controllers, ...AFTER.controllers] };

interface Replacer {
    readonly bootstrap: () => Promise<unknown>;
    readonly replace: () => Promise<unknown>;
}

interface Outcome {
    readonly seconds: number;
    readonly longestGap: number;
}

export async function replaceControllers(runs: number): Promise<Figure[]> {
    const [k0s, k0sctl, cli] = [binaryIn("K0S_BINARY"), process.env["K0SCTL_BINARY"], findPulumi()];
    if (k0s === undefined || k0sctl === undefined || cli === undefined)
        return notMeasured("replacing three controllers", "K0S_BINARY, K0SCTL_BINARY and the Pulumi CLI");
    process.env[LOG_VARIABLE] = "debug";
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    const [baseline, own]: [Outcome[], Outcome[]] = [[], []];
    try {
        const cluster = { ...(await minimalCluster(folder, false)), layout: BOTH };
        const release = await cluster.releaseOf(k0s);
        for (let run = 0; run < runs; run += 1) {
            await rm(join(folder, "known_hosts"), { force: true });
            baseline.push(await measure(byK0sctl(k0sctlApply(cluster, k0sctl, folder), release), cluster, release));
            const engine = await Engine.start(cli, { name: "bench", show: (text) => process.stderr.write(text) });
            own.push(await measure(byPulumi(engine, release), cluster, release).finally(() => engine.close()));
        }
    } finally {
        await destroyLab();
        await rm(folder, { recursive: true });
    }
    const comparison = { baselineName: "k0sctl apply", unit: "s", goal: 1 };
    return [
        medianRatio("replacing three controllers", "seconds", { own, baseline }, comparison),
        medianRatio("longest gap between writes in the replacement", "longestGap", { own, baseline }, comparison),
    ];
}

function byPulumi(engine: Engine, release: Release): Replacer {
    const up = (layout: Layout) => () =>
        withPulumi({ program: ({ k0s }) => clusterProgram(layout, k0s) }, engine).bootstrap(release);
    return { bootstrap: up(BEFORE), replace: up(AFTER) };
}

/**
 * k0sctl stops a controller before it runs `k0s etcd leave` there, so the member stays. Three such members of six would cost the
 * quorum, so it resets two controllers and then the third, and their members are removed through a new controller.
 */
function byK0sctl(apply: Apply, release: Release): Replacer {
    return {
        bootstrap: () => apply(release, BEFORE),
        async replace() {
            await apply(release, BOTH);
            for (const reset of [[c1, c2], [c3]]) {
                await apply(
                    release,
                    { ...AFTER, controllers: [...AFTER.controllers, ...new Set([...reset, c3])] },
                    reset,
                );
                const members = await memberNames();
                for (const { name, address } of reset.filter((machine) => members.includes(machine.name))) {
                    console.error(`k0sctl left the etcd member ${name} behind`);
                    await on(c4, `k0s etcd leave --peer-address ${address}`);
                }
            }
        },
    };
}

function measure({ bootstrap, replace }: Replacer, cluster: BenchCluster, { k0s }: Release): Promise<Outcome> {
    return onBlankMachines(cluster, async () => {
        await bootstrap();
        await untilAllReady({ ...cluster, layout: BEFORE }, k0s);
        await untilNodesAreSteady(c1);
        const writer = await Writer.start(c1, () => BOTH.controllers);
        const seconds = await secondsOf(async () => {
            await replace();
            await untilAllReady({ ...cluster, layout: AFTER }, k0s);
        }).finally(() => writer.stop());
        assert.deepEqual(
            await memberNames(),
            AFTER.controllers.map(({ name }) => name),
        );
        console.error(`replacement: ${JSON.stringify({ seconds, ...writer.written })}`);
        return { seconds, longestGap: writer.written.longestGap };
    });
}

async function memberNames(): Promise<string[]> {
    return (await membersSeenFrom(c4)).map(({ name }) => name).sort();
}
