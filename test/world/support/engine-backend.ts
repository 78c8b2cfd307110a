/** Locates and reads the file backend in which test stacks keep their state. */
import { readdir, readFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import type { UpdateSummary } from "@pulumi/pulumi/automation";

export const PASSPHRASE = "test";

/** The Pulumi project of all test stacks. */
export const PROJECT = "mke";

export function backendUrl(folder: string): string {
    return `file://${folder}`;
}

export function readStateFile(folder: string, stack: string): Promise<string> {
    return readFile(join(folder, ".pulumi", "stacks", PROJECT, `${stack}.json`), "utf8");
}

/** The number of resources by kind of change, such as `{ create: 2, same: 1 }`. */
export type ChangeCounts = Record<string, number | undefined>;

/** Returns the changes of the last run, as in `pulumi stack history`. */
export async function lastChanges(folder: string, stack: string): Promise<ChangeCounts> {
    const history = join(folder, ".pulumi", "history", PROJECT, stack);
    const files = (await readdir(history)).filter((file) => file.endsWith(".history.json"));
    // File names contain a timestamp, so they sort chronologically.
    const last = files.sort().at(-1);
    if (last === undefined) throw new Error(`stack ${stack} has no history`);
    const { resourceChanges } = JSON.parse(await readFile(join(history, last), "utf8")) as Partial<UpdateSummary>;
    return resourceChanges ?? {};
}

/** Returns the environment for a Pulumi CLI that keeps its stacks in `folder`. */
export function backendEnvironment(folder: string): Record<string, string> {
    // The engine searches PATH for the script that starts dynamic providers. The script is in the SDK's npm package.
    const sdk = dirname(require.resolve("@pulumi/pulumi/package.json"));
    return {
        PULUMI_BACKEND_URL: backendUrl(folder),
        PULUMI_CONFIG_PASSPHRASE: PASSPHRASE,
        PULUMI_SKIP_UPDATE_CHECK: "true",
        PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: "true",
        PATH: `${sdk}${delimiter}${process.env["PATH"] ?? ""}`,
    };
}
