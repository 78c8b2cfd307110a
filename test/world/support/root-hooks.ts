import { join, relative } from "node:path";
import type { Context } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { Simulation } from "../sim";
import { useTransport } from "../sim/servers/in-memory";
import { restoreServers } from "./fake-operation";
import { newRun } from "./provider";
import { isCi, missingInCi } from "./real-parts";
import { root } from "./root";

/** Files that repeat operations on many simulated clusters. All others use real SSH, TLS and gRPC, and real provider processes. */
const IN_MEMORY = [
    /^scenes\/e2e\/(adopti|advice|aliases|combined-|components|controllers-in-state|dead-machines|declared-cluster|drift)/,
    /^scenes\/e2e\/(failed-create|fixed-addresses|in-place|listed-hosts|many-nodes|options|outside|pool)/,
    /^scenes\/e2e\/(printed-programs|rebuild|reinstall|removal|resource-options)/,
    /^scenes\/examples\/clouds/,
    /^scenes\/(matrix\/|states\/|interrupted\/(killed|another-between|others-at-work|power-cut))/,
    /^world\/sim\/(shapes|failing-programs)\./,
];

/** Mocha runs these in every worker; hooks of a module that two files load would be those of the first file alone. */
export const mochaHooks = { beforeAll: selectTransport, afterEach: resetProcessState, afterAll: resetProcessState };

/** The next simulation has other machines at the same addresses. Tests that share a simulation also share its connections and its run. */
function resetProcessState(): void {
    restoreServers();
    if (Simulation.open.size > 0) return;
    closeAll();
    newRun();
}

function selectTransport(this: Context): void {
    const names = this.test?.parent?.suites.map(({ file = "" }) => relative(join(root, "dist/test"), file)) ?? [];
    const isInMemory = names.length > 0 && names.every((name) => IN_MEMORY.some((pattern) => pattern.test(name)));
    useTransport(isInMemory ? "memory" : "wire");
}

/** Once, in the process that starts the workers: where nothing may be skipped, a run that would skip does not begin. */
export function mochaGlobalSetup(): void {
    const missing = isCi() ? missingInCi() : undefined;
    if (missing === undefined) return;
    process.stderr.write(`${missing}\n`);
    process.exit(1);
}
