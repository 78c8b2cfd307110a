/** Provides the Pulumi CLI for the demo, also on a machine that does not have it yet. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { homedir } from "node:os";
import { join } from "node:path";
import { version as sdkVersion } from "@pulumi/pulumi/version";
import { findPulumi } from "../support/find-pulumi";
import { root } from "../support/root";

/** The version that `test/world/tools/build-pulumi.sh` builds. */
const BUILT_VERSION = "3.274.1";
const BUILD_SCRIPT = join(root, "test/world/tools/build-pulumi.sh");
const INSTALL_SECONDS = 20;

export const HOW_TO_GET_PULUMI = [
    "There is no Pulumi CLI on PATH or in ~/.pulumi, and it could not be installed.",
    "Install it (https://www.pulumi.com/docs/install), for example with",
    "  curl -fsSL https://get.pulumi.com | sh        (Linux, macOS)",
    "  brew install pulumi/tap/pulumi                (macOS)",
    "and run this again. With Go on PATH it is built from source instead.",
].join("\n");

/** Finds the Pulumi CLI, or else installs it, or else builds it. Returns its path, or undefined if all three fail. */
export async function obtainPulumi(signal: AbortSignal): Promise<string | undefined> {
    const existing = findPulumi();
    if (existing !== undefined) return existing;

    console.log(
        `No Pulumi CLI on PATH or in ~/.pulumi: installing it from get.pulumi.com (at most ${INSTALL_SECONDS} s)`,
    );
    const signalOrTimeout = AbortSignal.any([signal, AbortSignal.timeout(INSTALL_SECONDS * 1000)]);
    const installArgs = [join(__dirname, "install.js"), installFolder(sdkVersion)];
    if (await succeeds(process.execPath, installArgs, signalOrTimeout)) return findPulumi();
    signal.throwIfAborted();

    if (!(await succeeds("go", ["version"], signal))) return undefined;
    const folder = join(installFolder(BUILT_VERSION), "bin");
    console.log(`Not installed. Building it with Go into ${folder}, which takes about 10 minutes on 2 cores`);
    let errors = "";
    const build = succeeds("bash", [BUILD_SCRIPT, folder], signal, (text) => (errors += text));
    const isBuilt = await withElapsedTime(`Building Pulumi ${BUILT_VERSION}`, build);
    signal.throwIfAborted();
    if (!isBuilt) console.log(errors.replace(/^go: downloading .*\n/gm, ""));
    return isBuilt ? findPulumi() : undefined;
}

/** Shows one line until `work` ends. A terminal's line is rewritten each second, and a log's is extended each minute. */
async function withElapsedTime<T>(title: string, work: Promise<T>): Promise<T> {
    const { stdout } = process;
    const start = performance.now();
    const show = (): void => {
        const seconds = Math.round((performance.now() - start) / 1000);
        stdout.write(`${stdout.isTTY ? `\r${title}:` : ""} ${seconds} s`);
    };
    stdout.write(`${title}:`);
    const timer = setInterval(show, stdout.isTTY ? 1000 : 60_000);
    return work.finally(() => {
        clearInterval(timer);
        show();
        stdout.write("\n");
    });
}

/** The folder in which the Automation API installs a release. `findPulumi` searches it too. */
function installFolder(release: string): string {
    return join(process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi"), "versions", release);
}

/** Runs a command in its own process group, which is terminated when the signal aborts. */
async function succeeds(
    command: string,
    args: string[],
    signal: AbortSignal,
    onStderr: (text: string) => void = () => undefined,
) {
    const env = { ...process.env, PULUMI_VERSION: BUILT_VERSION };
    const child = spawn(command, args, { stdio: ["ignore", "ignore", "pipe"], detached: true, env });
    child.stderr.setEncoding("utf8").on("data", onStderr);
    const terminate = (): void => {
        if (child.pid !== undefined) process.kill(-child.pid, "SIGTERM");
    };
    signal.addEventListener("abort", terminate, { once: true });
    // A command that cannot be started emits an error, and gets a negative exit code.
    await once(child, "close").catch(() => undefined);
    signal.removeEventListener("abort", terminate);
    return child.exitCode === 0;
}
