/** Mocha root hooks: they select the simulation's transport, reset shared state and check CI's prerequisites. */
import { join, relative } from "node:path";
import type { Context } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { Simulation } from "../sim";
import { useTransport } from "../sim/servers/in-memory";
import { restoreRealClients } from "./fake-operation";
import { newRun } from "./provider";
import { isCi, missingInCi } from "./prerequisites";
import { root } from "./root";

/**
 * Path prefixes of the test files that repeat operations on many simulated clusters, and so use the faster in-memory
 * transport. All other files use the "wire" transport: real SSH, TLS and gRPC, and real provider processes.
 */
const IN_MEMORY = [
    /^scenes\/e2e\/(aliases|controllers-in-state)/,
    /\/(adoption|adopting-guide|advice|combined-\w+|components|dead-machines|declared-cluster|drift)\.e2e\./,
    /\/(failed-create|fixed-addresses|in-place|listed-hosts|many-nodes|options|outside|pool)\.e2e\./,
    /\/(printed-programs|readme|rebuild|reinstall|removal|resource-options)\.e2e\./,
    /^scenes\/examples\/clouds/,
    /^scenes\/(matrix\/|states\/|interrupted\/(killed(?!.*\.e2e\.)|another-between|others-at-work|power-cut))/,
    /^scenes\/(configurations\/|interrupted\/(full-disk|rebuild|reinstall)|health\/)/,
    /^operations\/(upgrade-|version-checks|reverted-update|restart-triggers|living-node|layout)/,
    /^(scenes\/lifecycle\/(drain|mke|dead-predecessor)|preview\/live-existing|docs\/sequences)/,
];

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
    const isInMemory = files.length > 0 && files.every((file) => IN_MEMORY.some((pattern) => pattern.test(file)));
    useTransport(isInMemory ? "memory" : "wire");
}

/** Runs once, in Mocha's main process. In CI, it aborts the run if a required prerequisite is missing. */
export function mochaGlobalSetup(): void {
    const missing = isCi() ? missingInCi() : undefined;
    if (missing === undefined) return;
    process.stderr.write(`${missing}\n`);
    process.exit(1);
}
