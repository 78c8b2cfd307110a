import { relative } from "node:path";
import type { Context } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { Simulation } from "../sim";
import { restoreServers } from "./fake-operation";
import { newRun } from "./provider";
import { isCi, missingInCi } from "./real-parts";
import { root } from "./root";

/** Mocha runs these in every worker; hooks of a module that two files load would be those of the first file alone. */
export const mochaHooks = { beforeAll: skipWhereTimeIsOver, afterEach: resetProcessState, afterAll: resetProcessState };

/** The next simulation has other machines at the same addresses. Tests that share a simulation also share its connections and its run. */
function resetProcessState(): void {
    restoreServers();
    if (Simulation.open.size > 0) return;
    closeAll();
    newRun();
}

/** `TESTS_BEGIN_UNTIL`: seconds since 1970. Files that were not begun by then are skipped, for runs that have to come to an end. */
function skipWhereTimeIsOver(this: Context): void {
    if (Date.now() / 1000 <= Number(process.env["TESTS_BEGIN_UNTIL"] ?? Infinity)) return;
    const files = new Set(this.test?.parent?.suites.flatMap(({ file }) => file ?? []));
    for (const file of files) process.stderr.write(`skipped for lack of time: ${relative(root, file)}\n`);
    this.skip();
}

/** Once, in the process that starts the workers: where nothing may be skipped, a run that would skip does not begin. */
export function mochaGlobalSetup(): void {
    const missing = isCi() ? missingInCi() : undefined;
    if (missing === undefined) return;
    process.stderr.write(`${missing}\n`);
    process.exit(1);
}
