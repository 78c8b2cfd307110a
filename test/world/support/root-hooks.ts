/** Mocha root hooks: they select the simulation's transport, reset shared state and check CI's prerequisites. */
import { join, relative } from "node:path";
import type { Context } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { RETRY_TIMING } from "../../../provider/basics/retry-window";
import { Simulation } from "../sim";
import { useTransport } from "../sim/servers/in-memory";
import { restoreRealClients } from "./fake-operation";
import { runsInMemory } from "./in-memory-files";
import { newRun } from "./provider";
import { isCi, missingInCi } from "./prerequisites";
import { root } from "./root";

// Mocha's own process runs in real time. Scenes run in a child process, with the real window.
RETRY_TIMING.window = 1000;

/** Mocha runs these hooks in every worker. Hooks that a shared module declared would apply only to the first file. */
export const mochaHooks = { beforeAll: selectTransport, afterEach: resetProcessState, afterAll: resetProcessState };

/**
 * Resets shared state, because the next simulation reuses the same addresses. While a simulation is still open, its
 * tests keep the SSH connections and the provider's memory (the "run").
 */
function resetProcessState(): void {
    restoreRealClients();
    if (Simulation.open.size > 0) return;
    closeAll();
    newRun();
}

function selectTransport(this: Context): void {
    const suites = this.test?.parent?.suites ?? [];
    const files = suites.map(({ file = "" }) => relative(join(root, "dist/test"), file));
    const isInMemory = files.length > 0 && files.every(runsInMemory);
    useTransport(isInMemory ? "memory" : "wire");
}

/** Runs once, in Mocha's main process. In CI, it aborts the run if a required prerequisite is missing. */
export function mochaGlobalSetup(): void {
    const missing = isCi() ? missingInCi() : undefined;
    if (missing === undefined) return;
    process.stderr.write(`${missing}\n`);
    process.exit(1);
}
