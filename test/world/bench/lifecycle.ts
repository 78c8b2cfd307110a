import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startBalancer } from "../lab/balancer";
import { binaryIn, type K0sBinary, type Layout } from "../lab/from-blank";
import { bootMachine, c1, c2, c3, destroyLab, GATEWAY, machineAt, w1 } from "../lab/machines";
import { Writer } from "../lab/writer";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type Installer, untilAllReady, withK0sctl, withPulumi, withScript } from "./installers";
import { type Figure, ratio } from "./table";

const LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1, machineAt("w2", 22)] };
const K0SCTL_GOAL = 1;
const SCRIPT_GOAL = 1.2;

/** Seconds. */
interface Timings {
    readonly bootstrap: number;
    readonly upgrade: number;
    readonly longestGap: number;
}

/** Bootstraps and upgrades lab machines with k0sctl or a script, and then with Pulumi. */
export async function bootstrapAndUpgrade(): Promise<Figure[]> {
    const [from, to, cli] = [binaryIn("K0S_BINARY"), binaryIn("K0S_UPGRADE_BINARY"), findPulumi()];
    if (from === undefined || to === undefined || cli === undefined) {
        console.log(
            "bootstrap and upgrade are not measured: they need K0S_BINARY, K0S_UPGRADE_BINARY and the Pulumi CLI",
        );
        return [];
    }
    const k0sctl = process.env["K0SCTL_BINARY"];
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    const engine = await Engine.start(cli, { name: "bench", show: (text) => process.stderr.write(text) });
    try {
        const other = k0sctl === undefined ? withScript(LAYOUT) : withK0sctl(LAYOUT, k0sctl, folder);
        const baseline = await measure(other, from, to);
        const own = await measure(withPulumi(LAYOUT, engine), from, to);
        const comparison = {
            baselineName: other.name,
            unit: "s",
            goal: k0sctl === undefined ? SCRIPT_GOAL : K0SCTL_GOAL,
        };
        return [
            ...(["bootstrap", "upgrade"] as const).map((what) =>
                ratio(`${what} of 3 controllers and 2 workers (real)`, {
                    ...comparison,
                    own: own[what],
                    baseline: baseline[what],
                }),
            ),
            {
                what: "longest gap between writes during the upgrade",
                measured: `${own.longestGap.toFixed(2)} s`,
                reference: `${other.name}: ${baseline.longestGap.toFixed(2)} s`,
                goal: "not checked",
                met: true,
            },
        ];
    } finally {
        await engine.close();
        await destroyLab();
        await rm(folder, { recursive: true });
    }
}

async function measure(installer: Installer, from: K0sBinary, to: K0sBinary): Promise<Timings> {
    const { controllers, workers } = LAYOUT;
    const timed = async (what: "bootstrap" | "upgrade", k0s: K0sBinary): Promise<number> => {
        const began = performance.now();
        await installer[what](k0s);
        await untilAllReady(LAYOUT, k0s);
        const seconds = (performance.now() - began) / 1000;
        console.error(`${installer.name}: ${what} took ${seconds.toFixed(1)} s`);
        return seconds;
    };
    await destroyLab();
    for (const machine of [...controllers, ...workers]) await bootMachine(machine);
    const balancers = await Promise.all(
        [6443, 9443].map((port) =>
            startBalancer({ host: GATEWAY, port }, () => controllers.map(({ address }) => ({ host: address, port }))),
        ),
    );
    try {
        const bootstrap = await timed("bootstrap", from);
        const writer = await Writer.start(c1, () => controllers);
        const upgrade = await timed("upgrade", to).finally(() => writer.stop());
        return { bootstrap, upgrade, longestGap: writer.written.longestGap };
    } finally {
        await Promise.all(balancers.map((balancer) => balancer.close()));
    }
}
