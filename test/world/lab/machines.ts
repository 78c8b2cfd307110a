import { execFile, execFileSync } from "node:child_process";
import { copyFile, mkdir, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/** The scripts stay where they are written; tests run from `dist`. */
const SCRIPTS = join(__dirname, "../../../../test/world/lab");
export const LAB_DIR = process.env["LAB_DIR"] ?? "/tmp/mke-lab";
/** This host's address on the machines' network, which is a /24. */
export const GATEWAY = process.env["LAB_GATEWAY"] ?? "10.77.0.1";

const K0S_BINARY = process.env["K0S_BINARY"];
const INSTALL_HELP =
    K0S_BINARY === undefined
        ? undefined
        : execFileSync(K0S_BINARY, ["install", "controller", "--help"], { encoding: "utf8" });

export interface Machine {
    readonly name: string;
    readonly address: string;
}

export const c1 = machineAt("c1", 11);
export const c2 = machineAt("c2", 12);
export const c3 = machineAt("c3", 13);
export const c4 = machineAt("c4", 14);
export const c5 = machineAt("c5", 15);
export const w1 = machineAt("w1", 21);

export function addressAt(lastByte: number): string {
    return GATEWAY.replace(/\d+$/, String(lastByte));
}

export function machineAt(name: string, lastByte: number): Machine {
    return { name, address: addressAt(lastByte) };
}

/** k0s 1.35 and later reject cgroup v1, which lab hosts often have. Older versions of `k0s install` do not have the flag. */
export const PREFLIGHT_FLAGS = installAccepts("--ignore-pre-flight-checks") ? ["--ignore-pre-flight-checks=true"] : [];
/** The lab cannot pull images. */
export const DISABLED_COMPONENTS =
    "konnectivity-server,coredns,kube-proxy,network-provider,metrics-server,helm,update-prober,windows-node"
        .split(",")
        .filter(installAccepts);
export const WORKER_FLAGS = [...PREFLIGHT_FLAGS, "--profile=lab"];
export const CONTROLLER_FLAGS = [...WORKER_FLAGS, `--disable-components=${DISABLED_COMPONENTS.join(",")}`];

function installAccepts(word: string): boolean {
    return INSTALL_HELP?.includes(word) ?? true;
}

/** Boots real machines (systemd, sshd, own address and disk) through lab.sh. */
export async function bootMachine({ name, address }: Machine): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "up", name, address]);
}

/** Gives this host another address on the machines' network, until the lab ends. */
export async function addGatewayAddress(address: string): Promise<void> {
    await run("ip", ["addr", "replace", `${address}/24`, "dev", process.env["LAB_BRIDGE"] ?? "mkelab0"]);
}

export async function destroyMachine({ name }: Machine): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "down", name]);
}

/** Cuts the power; the disk stays. */
export async function killMachine({ name }: Machine): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "kill", name]);
}

/** Drops all that goes to that TCP port from or to the machine, without a word to either end; without a port everything. */
export async function cutOff({ name }: Machine, port?: number): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "cut", name, ...(port === undefined ? [] : [String(port)])]);
}

/** Takes all of that back. */
export async function reconnect({ name }: Machine): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "mend", name]);
}

export async function destroyLab(): Promise<void> {
    await run("bash", [join(SCRIPTS, "lab.sh"), "down"]);
}

/** `spec.api` of the cluster, as far as scenes differ in it. */
export interface FirstController {
    readonly externalAddress?: string | undefined;
    readonly onlyBindToAddress?: boolean | undefined;
}

/** Installs the first controller, which the provider never does. */
export async function startFirstController({ name, address }: Machine, options: FirstController = {}): Promise<void> {
    const { externalAddress, onlyBindToAddress = false } = options;
    const env = {
        ...process.env,
        LAB_EXTERNAL: externalAddress,
        LAB_FLAGS: CONTROLLER_FLAGS.join(" "),
        LAB_ONLY_BIND: String(onlyBindToAddress),
    };
    await run("bash", [join(SCRIPTS, "first-controller.sh"), name, address], { env });
}

/** The SSH host key that a machine has now. */
export async function hostKeyOf({ name }: Machine): Promise<string> {
    return (await run("bash", [join(SCRIPTS, "lab.sh"), "hostkey", name])).stdout.trim();
}

export async function labKey(): Promise<string> {
    return readFile(join(LAB_DIR, "key"), "utf8");
}

/** Standard output of a command on a machine; fails with its standard error. */
export async function on({ address }: Machine, command: string): Promise<string> {
    const { stdout } = await run("bash", [join(SCRIPTS, "lab.sh"), "ssh", address, command], { maxBuffer: 64 << 20 });
    return stdout;
}

/** Makes the container image of the lab's pods. */
export async function makeImage(file: string): Promise<void> {
    await run("bash", [join(SCRIPTS, "image.sh"), file]);
}

/** Builds the default cluster's image bundle for a k0s binary, without the omitted images. */
export async function makeBundle(k0s: string, file: string, omitted: readonly string[]): Promise<void> {
    await run("bash", [join(SCRIPTS, "bundle.sh"), k0s, file, ...omitted]);
}

/** Builds the images of postgres.yaml and of the CloudNativePG operator, from the operator's binary. */
export async function makePostgresImages(operator: string, file: string): Promise<void> {
    await run("bash", [join(SCRIPTS, "postgres-images.sh"), operator, file]);
}

/** What pods.yaml and the scripts beside it say. */
export function textOf(script: string): Promise<string> {
    return readFile(join(SCRIPTS, script), "utf8");
}

/** k0s imports what it finds in `images` when it starts. Only a blank machine gets it, as an administrator would do it. */
export async function placeImage({ name }: Machine, file: string): Promise<void> {
    const dataDir = join(LAB_DIR, "hosts", name, "data");
    if ((await readdir(dataDir)).length > 0) return;
    await mkdir(join(dataDir, "images"));
    await copyFile(file, join(dataDir, "images", "lab.tar"));
}

/** Copies a file of this machine onto another. */
export async function send({ address }: Machine, from: string, to: string): Promise<void> {
    const copy = 'exec bash "$1" ssh "$2" "cat > $3" < "$4"';
    await run("bash", ["-c", copy, "send", join(SCRIPTS, "lab.sh"), address, to, from]);
}
