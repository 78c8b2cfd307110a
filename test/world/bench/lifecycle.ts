import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { startBalancer } from "../lab/balancer";
import { binaryIn, type K0sBinary, type Layout } from "../lab/from-blank";
import { bootMachine, c1, c2, c3, destroyLab, GATEWAY, machineAt, makeImage, placeImage, w1 } from "../lab/machines";
import { Writer } from "../lab/writer";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type Installer, untilAllReady, withK0sctl, withPulumi, withScript } from "./installers";
import { measureMembership, membershipFigures, type MembershipTimings } from "./membership";
import { type Figure, median, ratio, secondsOf } from "./table";

const MACHINES: Layout = { controllers: [c1, c2, c3], workers: [w1, machineAt("w2", 22)] };
const K0SCTL_GOAL = 1;
const SCRIPT_GOAL = 1.2;

/** Seconds. */
interface Timings {
    readonly bootstrap: number;
    readonly upgrade: number;
    readonly longestGap: number;
}

/** Bootstraps and upgrades lab machines with k0sctl or a script, and then with Pulumi. Reports the median of the runs. */
export async function bootstrapAndUpgrade(runs: number): Promise<Figure[]> {
    const [from, to, cli] = [binaryIn("K0S_BINARY"), binaryIn("K0S_UPGRADE_BINARY"), findPulumi()];
    if (from === undefined || to === undefined || cli === undefined) {
        console.log(
            "bootstrap and upgrade are not measured: they need K0S_BINARY, K0S_UPGRADE_BINARY and the Pulumi CLI",
        );
        return [];
    }
    // The table of stages needs every stage's line.
    process.env[LOG_VARIABLE] = "debug";
    const k0sctl = process.env["K0SCTL_BINARY"];
    // The script cannot set up node-local load balancing, which provides the system pods.
    const layout = { ...MACHINES, nodeLocal: k0sctl !== undefined };
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    const image = join(folder, "image.tar");
    const other = k0sctl === undefined ? withScript(layout) : withK0sctl(layout, k0sctl, folder);
    const [baseline, own, membership]: [Timings[], Timings[], MembershipTimings[]] = [[], [], []];
    try {
        await makeImage(image);
        for (let run = 0; run < runs; run += 1) {
            await rm(join(folder, "known_hosts"), { force: true });
            await onBlankMachines(
                layout,
                image,
                async () => void baseline.push(await measure(other, layout, from, to)),
            );
            const engine = await Engine.start(cli, { name: "bench", show: (text) => process.stderr.write(text) });
            await onBlankMachines(layout, image, async () => {
                own.push(await measure(withPulumi(layout, engine), layout, from, to));
                membership.push(await measureMembership(layout, engine, to));
            }).finally(() => engine.close());
        }
    } finally {
        await destroyLab();
        await rm(folder, { recursive: true });
    }
    const of = (all: readonly Timings[], what: keyof Timings): number => median(all.map((timings) => timings[what]));
    const comparison = { baselineName: other.name, unit: "s", goal: k0sctl === undefined ? SCRIPT_GOAL : K0SCTL_GOAL };
    return [
        ...(["bootstrap", "upgrade"] as const).map((what) =>
            ratio(`${what} of 3 controllers and 2 workers (real)`, {
                ...comparison,
                own: of(own, what),
                baseline: of(baseline, what),
            }),
        ),
        {
            what: "longest gap between writes during the upgrade",
            measured: `${of(own, "longestGap").toFixed(2)} s`,
            reference: `${other.name}: ${of(baseline, "longestGap").toFixed(2)} s`,
            goal: "not checked",
            met: true,
        },
        ...membershipFigures(membership),
    ];
}

async function onBlankMachines(
    { controllers, workers }: Layout,
    image: string,
    action: () => Promise<void>,
): Promise<void> {
    await destroyLab();
    for (const machine of [...controllers, ...workers]) {
        await bootMachine(machine);
        await placeImage(machine, image);
    }
    const balancers = await Promise.all(
        [6443, 9443].map((port) =>
            startBalancer({ host: GATEWAY, port }, () => controllers.map(({ address }) => ({ host: address, port }))),
        ),
    );
    await action().finally(() => Promise.all(balancers.map((balancer) => balancer.close())));
}

async function measure(installer: Installer, layout: Layout, from: K0sBinary, to: K0sBinary): Promise<Timings> {
    const timed = async (what: "bootstrap" | "upgrade", k0s: K0sBinary): Promise<number> => {
        const seconds = await secondsOf(() => installer[what](k0s).then(() => untilAllReady(layout, k0s)));
        console.error(`${installer.name}: ${what} took ${seconds.toFixed(1)} s`);
        return seconds;
    };
    const bootstrap = await timed("bootstrap", from);
    const writer = await Writer.start(c1, () => layout.controllers);
    const upgrade = await timed("upgrade", to).finally(() => writer.stop());
    return { bootstrap, upgrade, longestGap: writer.written.longestGap };
}
