import { launch, type Browser } from "puppeteer-core";
import { startSimulation } from "../world/sim";
import { findBinary } from "../world/support/server-process";
import { HostsFolder, pulumiMke } from "./command";

const CONTROLLERS = ["c1", "c2", "c3"];

/** Debian's, which as root runs only without its sandbox; the pages are ours. */
export function startBrowser(): Promise<Browser> {
    return launch({ executablePath: findBinary("chromium") ?? "", args: ["--no-sandbox"], timeout: 0 });
}

/** What `inspect --html` prints for a cluster with a ghost, a worker that drifted and a host of another cluster. */
export async function troubledPage(): Promise<string> {
    const sim = await startSimulation({ flapNewNodes: false });
    const folder = new HostsFolder();
    try {
        [...CONTROLLERS, "w1", "w2", "x1"].forEach((name, i) => sim.addHost(name, { address: `10.77.0.${11 + i}` }));
        for (const name of ["c1", "x1"]) sim.bootstrapController(name);
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        for (const name of ["w1", "w2"]) sim.addJoinedNode(name, "worker");
        sim.world.runAtomically(() => sim.cluster.etcd.add("10.77.0.77", false));
        const entry = (name: string) => ({ name, host: sim.getHost(name).address });
        const file = folder.write(sim, {
            cluster: { id: sim.cluster.id },
            controllers: [...CONTROLLERS, "x1"].map(entry),
            workers: [{ ...entry("w1"), labels: { zone: "a" } }, entry("w2")],
        });
        return (await pulumiMke(["inspect", "--html", file])).stdout;
    } finally {
        folder.remove();
        await sim.close();
    }
}
