/** Defines the lab's machines, which are systemd-nspawn containers, and wraps the shell scripts that control them. */
import { execFile, execFileSync } from "node:child_process";
import { copyFile, mkdir, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { isBeforeMinor } from "../../../provider/model/versions/k0s-version";

const run = promisify(execFile);

/** The scripts are not copied to `dist`, so they are run from the source tree. */
const SCRIPTS = join(__dirname, "../../../../test/world/lab");
/** Holds the machines' disks and the SSH key that they accept. */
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

// By convention, c1 to c6 become controllers and w1 to w4 become workers.
export const c1 = machineAt("c1", 11);
export const c2 = machineAt("c2", 12);
export const c3 = machineAt("c3", 13);
export const c4 = machineAt("c4", 14);
export const c5 = machineAt("c5", 15);
export const c6 = machineAt("c6", 16);
export const w1 = machineAt("w1", 21);
export const w2 = machineAt("w2", 22);
export const w3 = machineAt("w3", 23);
export const w4 = machineAt("w4", 24);

/** Returns the address on the machines' network that ends with this byte. */
export function addressAt(lastByte: number): string {
    return GATEWAY.replace(/\d+$/, String(lastByte));
}

export function machineAt(name: string, lastByte: number): Machine {
    return { name, address: addressAt(lastByte) };
}

/**
 * k0s 1.35 and later reject cgroup v1, which lab hosts often have, unless `k0s install` gets this flag. Older versions
 * do not have the flag.
 */
export const PREFLIGHT_FLAGS = installAccepts("--ignore-pre-flight-checks") ? ["--ignore-pre-flight-checks=true"] : [];
/** The `preflight` input of lab nodes. */
export const PREFLIGHT = { cgroupV2: PREFLIGHT_FLAGS.length === 0, minDiskMiB: false } as const;
/** The components that need images, which the lab cannot pull. */
export const DISABLED_COMPONENTS =
    "konnectivity-server,coredns,kube-proxy,network-provider,metrics-server,helm,update-prober,windows-node"
        .split(",")
        .filter(installAccepts);
/** The worker profile `lab` in k0s.yaml lets the kubelet run on cgroup v1 and with little free memory and disk. */
export const WORKER_FLAGS = [...PREFLIGHT_FLAGS, "--profile=lab"];
export const CONTROLLER_FLAGS = [...WORKER_FLAGS, `--disable-components=${DISABLED_COMPONENTS.join(",")}`];

/** Returns whether the help of `k0s install` mentions this flag or component. */
function installAccepts(word: string): boolean {
    return INSTALL_HELP?.includes(word) ?? true;
}

/** Runs a script of this folder, and returns its standard output. */
async function runScript(script: string, ...args: readonly string[]): Promise<string> {
    return (await run("bash", [join(SCRIPTS, script), ...args], { maxBuffer: 64 * 1024 * 1024 })).stdout;
}

/**
 * Returns the path of the k0s that the machines get. From 1.36 on, that is a binary with embedded components, like a
 * release. An older k0s has another format for them, and finds those of LAB_BIN in /usr/local/bin.
 */
export function withComponents(k0s: string): string {
    const output = (file: string, ...args: string[]): string => execFileSync(file, args, { encoding: "utf8" }).trim();
    return isBeforeMinor(output(k0s, "version"), 36) ? k0s : output("bash", join(SCRIPTS, "embed.sh"), k0s);
}

/** Boots a machine with its own kernel, under QEMU. Of the functions below, only `runOn` and `upload` work on it. */
export async function bootEmulatedMachine({ name, address }: Machine): Promise<void> {
    await runScript("vm.sh", "up", name, address);
}

/** Boots a machine with its own systemd, sshd, address and disk. */
export async function bootMachine({ name, address }: Machine): Promise<void> {
    await runScript("lab.sh", "up", name, address);
}

/** Runs shell commands in a machine's file system and then boots it, so that no client can connect before they finish. */
export async function bootMachineAfter(setup: string, { name, address }: Machine): Promise<void> {
    await runScript("lab.sh", "up", name, address, setup);
}

/** Creates the gateway's address and the SSH key, for tests that need them before the first machine boots. */
export async function createNetwork(): Promise<void> {
    await runScript("lab.sh", "network");
}

/** Adds an address to this host on the machines' network, until the lab is destroyed. */
export async function addGatewayAddress(address: string): Promise<void> {
    await run("ip", ["addr", "replace", `${address}/24`, "dev", process.env["LAB_BRIDGE"] ?? "mkelab0"]);
}

export async function destroyMachine({ name }: Machine): Promise<void> {
    await runScript("lab.sh", "down", name);
}

/** Powers the machine off, and keeps its disk. */
export async function powerOff({ name }: Machine): Promise<void> {
    await runScript("lab.sh", "kill", name);
}

/** Silently drops the machine's packets to that TCP port in both directions, or all its packets if no port is given. */
export async function partition({ name }: Machine, port?: number): Promise<void> {
    await runScript("lab.sh", "cut", name, ...(port === undefined ? [] : [String(port)]));
}

/** Undoes `partition`. */
export async function reconnect({ name }: Machine): Promise<void> {
    await runScript("lab.sh", "reconnect", name);
}

/** Destroys all machines and their network. */
export async function destroyLab(): Promise<void> {
    await runScript("lab.sh", "down");
}

/** The fields of `spec.api` that differ between tests. */
export interface FirstControllerOptions {
    readonly externalAddress?: string | undefined;
    readonly onlyBindToAddress?: boolean | undefined;
}

/** Installs the first controller with a shell script, without the provider. */
export async function startFirstController(
    { name, address }: Machine,
    options: FirstControllerOptions = {},
): Promise<void> {
    const { externalAddress, onlyBindToAddress = false } = options;
    const env = {
        ...process.env,
        K0S_BINARY: K0S_BINARY && withComponents(K0S_BINARY),
        LAB_EXTERNAL: externalAddress,
        LAB_FLAGS: CONTROLLER_FLAGS.join(" "),
        LAB_ONLY_BIND: String(onlyBindToAddress),
    };
    await run("bash", [join(SCRIPTS, "first-controller.sh"), name, address], { env });
}

/** Returns the machine's current SSH host key. */
export async function hostKeyOf({ name }: Machine): Promise<string> {
    return (await runScript("lab.sh", "hostkey", name)).trim();
}

/** Returns the private SSH key that all machines accept. */
export async function labKey(): Promise<string> {
    return readFile(join(LAB_DIR, "key"), "utf8");
}

/** Runs a command on a machine and returns its standard output. Throws with its standard error if it fails. */
export function runOn({ address }: Machine, command: string): Promise<string> {
    return runScript("lab.sh", "ssh", address, command);
}

/** Builds the container image of the lab's pods. */
export async function buildImage(file: string): Promise<void> {
    await runScript("image.sh", file);
}

/** Builds the default cluster's image bundle for a k0s binary, without the omitted images. */
export async function buildBundle(k0s: string, file: string, omitted: readonly string[]): Promise<void> {
    await runScript("bundle.sh", k0s, file, ...omitted);
}

/** Builds the images of postgres.yaml and of the CloudNativePG operator, from the operator's binary. */
export async function buildPostgresImages(operator: string, file: string, provisioner = ""): Promise<void> {
    await runScript("postgres-images.sh", operator, file, provisioner);
}

/** Reads a file of this folder, such as pods.yaml. */
export function readLabFile(file: string): Promise<string> {
    return readFile(join(SCRIPTS, file), "utf8");
}

/** Copies an image bundle to the directory that k0s imports at start-up, if k0s's data directory is still empty. */
export async function placeImage({ name }: Machine, file: string): Promise<void> {
    const dataDir = join(LAB_DIR, "hosts", name, "data");
    if ((await readdir(dataDir)).length > 0) return;
    await mkdir(join(dataDir, "images"));
    await copyFile(file, join(dataDir, "images", "lab.tar"));
}

/** Builds a shell command that writes the text to a file. */
export function writeFileCommand(path: string, text: string): string {
    return `echo ${Buffer.from(text).toString("base64")} | base64 -d > ${path}`;
}

/** Copies a local file to a machine. */
export async function upload({ address }: Machine, from: string, to: string): Promise<void> {
    const copy = 'exec bash "$1" ssh "$2" "cat > $3" < "$4"';
    await run("bash", ["-c", copy, "send", join(SCRIPTS, "lab.sh"), address, to, from]);
}
