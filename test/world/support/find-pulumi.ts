/** Locates the Pulumi CLI. When run as a script, prints its path. */
import { existsSync, readdirSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { isExecutable } from "./server-process";

/** Searches PATH, then `~/.pulumi`. */
export function findPulumi(): string | undefined {
    const home = process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi");
    const onPath = (process.env["PATH"] ?? "").split(delimiter).map((directory) => join(directory, "pulumi"));
    return [...onPath, join(home, "bin", "pulumi"), ...installedVersions(home)].find(isExecutable);
}

/** Returns the paths that the Automation API's installer uses, newest version first. */
function installedVersions(home: string): string[] {
    const versions = join(home, "versions");
    if (!existsSync(versions)) return [];
    return readdirSync(versions)
        .sort((a, b) => b.localeCompare(a, undefined, { numeric: true }))
        .map((version) => join(versions, version, "bin", "pulumi"));
}

if (require.main === module) {
    const found = findPulumi();
    process.stdout.write(`${found ?? "no Pulumi CLI on PATH or in ~/.pulumi"}\n`);
    process.exitCode = found === undefined ? 1 : 0;
}
