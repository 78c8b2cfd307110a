import { before, describe } from "mocha";
import { RESOURCES, type Simulation } from "../../world/sim";
import { type EndToEndScene, type Start, startScene } from "../../world/support/engine-scene";
import { findPulumi } from "../../world/support/find-pulumi";
import { READ_ONLY_SCRIPTS } from "../../world/support/read-only-scripts";
import { skipWithout } from "../../world/support/prerequisites";

/** Of one test: many times what it takes on an idle machine, because nothing here hangs by being slow. */
export const TIME_LIMIT = "15m";

/** Of what the engine printed, where a test fails. */
const LINES_SHOWN = 60;

/**
 * Tests with the real engine, left out where there is none. Each starts at most one scene, which ends with it; `except`:
 * what the simulation's invariants may find there.
 */
export function describeEngine(title: string, tests: (start: Start) => void, except?: RegExp): void {
    const pulumi = findPulumi() ?? "";
    describe(title, function () {
        this.timeout(TIME_LIMIT);
        let scene: EndToEndScene | undefined;

        before(function () {
            skipWithout(this, "pulumi");
        });
        afterEach(async function () {
            const ended = scene;
            scene = undefined;
            if (this.currentTest?.state === "failed") console.log(ended?.engine.output.slice(-LINES_SHOWN).join(""));
            await ended?.close();
            ended?.sim.assertInvariants(except);
        });

        tests(async (blank, options) => (scene = await startScene(pulumi, blank, options)));
    });
}

/** As a person at the machine: k0s stopped and reset. */
export function resetByHand({ sim }: Pick<EndToEndScene, "sim">, name: string): void {
    const host = sim.getHost(name);
    const unit = host.units.installed;
    host.stopService();
    sim.world.runAtomically(() => {
        if (unit !== undefined) host.units.remove(unit.name);
        for (const folder of ["/var/lib/k0s", "/run/k0s"]) host.files.removeTree(folder);
    });
}

/** What the Node of that name says of itself, and has said for long. */
export function setReady({ sim }: Pick<EndToEndScene, "sim">, name: string, status: "True" | "False"): void {
    const lastTransitionTime = new Date(Date.now() - 120_000).toISOString().replace(/\.\d+Z$/, "Z");
    sim.world.runAtomically(() =>
        sim.cluster.store.update(RESOURCES.nodes, name, (node) => {
            node.status = { ...node.status, conditions: [{ type: "Ready", status, lastTransitionTime }] };
        }),
    );
}

/** How many voters there are after each change, from now on. */
export function watchVoters({ sim }: Pick<EndToEndScene, "sim">): number[] {
    const sizes = [sim.cluster.etcd.voters.length];
    const seen: number[] = [];
    sim.onEvent(({ kind }) => {
        const { length } = sim.cluster.etcd.voters;
        if (kind !== "etcd" || length === sizes.at(-1)) return;
        sizes.push(length);
        seen.push(length);
    });
    return seen;
}

/** Programs that changed something on a host, as `host: program`. */
export function writesIn(sim: Simulation, since = 0): string[] {
    return sim.events
        .slice(since)
        .filter(({ kind, detail }) => kind === "program" && !READ_ONLY_SCRIPTS.has(detail))
        .map(({ host, detail }) => `${host ?? ""}: ${detail}`);
}

/** Programs that changed something on that host. `since`: an earlier length of `sim.events`. */
export function writesOn(sim: Simulation, name: string, since = 0): string[] {
    return writesIn(sim, since).filter((write) => write.startsWith(`${name}: `));
}
