import { spawn } from "node:child_process";
import { homedir } from "node:os";
import { join } from "node:path";
import { version } from "@pulumi/pulumi/version";
import { findPulumi } from "../support/find-pulumi";
import { root } from "../support/root";

/** What `test/world/tools/build-pulumi.sh` builds. */
const BUILT_VERSION = "3.274.1";
const INSTALL_SECONDS = 20;

export const HOW_TO_GET_PULUMI = [
    "There is no Pulumi CLI on PATH or in ~/.pulumi, and it could not be installed.",
    "Install it (https://www.pulumi.com/docs/install), for example with",
    "  curl -fsSL https://get.pulumi.com | sh        (Linux, macOS)",
    "  brew install pulumi/tap/pulumi                (macOS)",
    "and run this again. With Go on PATH it is built from source instead.",
].join("\n");

/** Finds the Pulumi CLI, or else installs it, or else builds it. Returns its path, or undefined if all three fail. */
export async function obtainPulumi(log: (line: string) => void, signal: AbortSignal): Promise<string | undefined> {
    const found = findPulumi();
    if (found !== undefined) return found;
    log(`No Pulumi CLI on PATH or in ~/.pulumi: installing it from get.pulumi.com (at most ${INSTALL_SECONDS} s)`);
    const limit = AbortSignal.any([signal, AbortSignal.timeout(INSTALL_SECONDS * 1000)]);
    const installer = join(__dirname, "install.js");
    if (await succeeds(process.execPath, [installer, installFolder(version)], "ignore", limit)) return findPulumi();
    signal.throwIfAborted();
    if (!(await succeeds("go", ["version"], "ignore", signal))) return undefined;
    const folder = join(installFolder(BUILT_VERSION), "bin");
    log(
        `Not installed. Building Pulumi ${BUILT_VERSION} with Go into ${folder}: this takes a few minutes the first time`,
    );
    const built = await succeeds(
        "bash",
        [join(root, "test", "world", "tools", "build-pulumi.sh"), folder],
        "inherit",
        signal,
    );
    signal.throwIfAborted();
    return built ? findPulumi() : undefined;
}

/** The folder in which the Automation API installs a release. `findPulumi` searches it too. */
function installFolder(release: string): string {
    return join(process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi"), "versions", release);
}

/** Runs a command in its own process group, which is terminated when the signal aborts. */
function succeeds(
    command: string,
    args: string[],
    output: "ignore" | "inherit",
    signal: AbortSignal,
): Promise<boolean> {
    return new Promise((resolve) => {
        const env = { ...process.env, PULUMI_VERSION: BUILT_VERSION };
        const child = spawn(command, args, { stdio: ["ignore", output, output], detached: true, env });
        const terminate = (): void => {
            if (child.pid !== undefined) process.kill(-child.pid, "SIGTERM");
        };
        signal.addEventListener("abort", terminate, { once: true });
        const settle = (succeeded: boolean): void => {
            signal.removeEventListener("abort", terminate);
            resolve(succeeded);
        };
        child.once("error", () => settle(false));
        child.once("exit", (code) => settle(code === 0));
    });
}
