/** Creates the temporary folders and Pulumi stacks of the benchmarks, and deletes them afterwards. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Engine, type EngineOptions } from "../support/engine";

export async function withTempFolder<T>(action: (folder: string) => Promise<T>): Promise<T> {
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    return action(folder).finally(() => rm(folder, { recursive: true }));
}

/** Calls `action` with a new, empty stack. By default, the output of the Pulumi CLI goes to standard error. */
export async function withEngine<T>(
    cli: string,
    options: Pick<EngineOptions, "preload" | "show">,
    action: (engine: Engine) => Promise<T>,
): Promise<T> {
    const engine = await Engine.start(cli, { name: "bench", show: (text) => process.stderr.write(text), ...options });
    return action(engine).finally(() => engine.close());
}
