/** Detects the tools and privileges that tests need, and skips tests whose prerequisites are missing. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import type { Context } from "mocha";
import { findPulumi } from "./find-pulumi";
import { ISOLATE_MOUNTS } from "./mount-isolation";
import { findBinary, isExecutable } from "./server-process";
import { root } from "./root";
import { isOpenSshAtLeast, NEWEST_SSHD, SSHD } from "./sshd-version";

/** LAB_BIN is a folder that tests search for binaries before PATH. */
const COMPONENTS_HINT = "run test/world/lab/components.sh, and set LAB_BIN to its folder";

const hasBinary = (name: string) => (): boolean => findBinary(name) !== undefined;
const hasExecutable = (path: string) => (): boolean => isExecutable(path);
const isRoot = (): boolean => process.getuid?.() === 0;

/** For each prerequisite, a function that detects it and a hint on how to install it. */
const PREREQUISITES = {
    root: [isRoot, "run the tests as root"],
    "mount namespaces": [hasMountNamespaces, "run the tests as root"],
    FUSE: [() => spawnSync("sh", ["-c", ": </dev/fuse"]).status === 0, "modprobe fuse"],
    sshd: [hasExecutable(SSHD), "apt-get install openssh-server"],
    PerSourcePenalties: [
        () => isOpenSshAtLeast(NEWEST_SSHD, 9, 8),
        "OpenSSH 9.8 or newer, installed or by test/world/lab/components.sh with its folder in LAB_BIN",
    ],
    "sshd with ML-KEM": [
        () => isOpenSshAtLeast(NEWEST_SSHD, 9, 9),
        "OpenSSH 9.9 or newer, installed or by test/world/lab/components.sh with its folder in LAB_BIN",
    ],
    IPv6: [() => hasIPv6Loopback(), "give the loopback interface the address ::1"],
    "ssh-agent": [hasExecutable("/usr/bin/ssh-agent"), "apt-get install openssh-client"],
    puttygen: [hasBinary("puttygen"), "apt-get install putty-tools"],
    sudo: [hasExecutable("/usr/bin/sudo"), "apt-get install sudo"],
    useradd: [hasExecutable("/usr/sbin/useradd"), "apt-get install passwd"],
    openssl: [hasBinary("openssl"), "apt-get install openssl"],
    curl: [hasBinary("curl"), "apt-get install curl"],
    wget: [hasBinary("wget"), "apt-get install wget"],
    script: [hasBinary("script"), "apt-get install bsdutils"],
    age: [hasBinary("age"), "apt-get install age"],
    chromium: [hasBinary("chromium"), "apt-get install chromium"],
    jq: [hasBinary("jq"), "apt-get install jq"],
    flock: [hasBinary("flock"), "apt-get install util-linux"],
    bash: [hasBinary("bash"), "apt-get install bash"],
    dash: [hasBinary("dash"), "apt-get install dash"],
    busybox: [hasBinary("busybox"), "apt-get install busybox"],
    openrc: [hasBinary("openrc/sbin/openrc-run"), COMPONENTS_HINT],
    fish: [hasBinary("fish"), "apt-get install fish"],
    tcsh: [hasBinary("tcsh"), "apt-get install tcsh"],
    etcd: [hasBinary("etcd"), COMPONENTS_HINT],
    etcdctl: [hasBinary("etcdctl"), COMPONENTS_HINT],
    "kube-apiserver": [hasBinary("kube-apiserver"), COMPONENTS_HINT],
    pulumi: [() => findPulumi() !== undefined, "https://www.pulumi.com/docs/install"],
    "pulumi-language-nodejs": [() => hasLanguageHost("nodejs"), "https://www.pulumi.com/docs/install"],
    "pulumi-language-python": [() => hasLanguageHost("python"), "https://www.pulumi.com/docs/install"],
    registry: [hasBinary("registry"), "put Docker's registry binary in LAB_BIN"],
} as const satisfies Readonly<Record<string, readonly [isAvailable: () => boolean, hint: string]>>;

export type Prerequisite = keyof typeof PREREQUISITES;

/** The prerequisites that may be missing even in CI, each with the reason. */
const OPTIONAL: ReadonlyMap<string, string> = new Map(
    Object.entries((JSON.parse(readFileSync(join(root, "test/may-be-skipped.json"), "utf8")) as Skippable).parts),
);

interface Skippable {
    readonly parts: Readonly<Record<string, string>>;
}

/** Describes the missing prerequisites, or returns undefined if all are available. */
export function describeMissing(...parts: readonly Prerequisite[]): string | undefined {
    const missing = parts.filter((name) => !isAvailable(name)).map((name) => `${name} (${PREREQUISITES[name][1]})`);
    return missing.length === 0 ? undefined : `missing here: ${missing.join(", ")}`;
}

/**
 * Skips the test or suite if a prerequisite is missing. In CI it throws instead, unless the prerequisite is optional.
 */
export function skipWithout(context: Context, ...parts: readonly Prerequisite[]): void {
    const reason = describeMissing(...parts);
    if (reason === undefined) return;
    const needed = parts.filter((name) => !OPTIONAL.has(name));
    if (isCi() && describeMissing(...needed) !== undefined) throw new Error(reason);
    console.log(`    skipped: ${reason}`);
    context.skip();
}

/** Describes the missing prerequisites that CI requires, or returns undefined if there are none. */
export function missingInCi(isPresent: (name: Prerequisite) => boolean = isAvailable): string | undefined {
    const parts = (Object.keys(PREREQUISITES) as Prerequisite[]).filter(
        (name) => !OPTIONAL.has(name) && !isPresent(name),
    );
    if (parts.length === 0) return undefined;
    return `CI is set, and tests cannot run without: ${parts.map((name) => `${name} (${PREREQUISITES[name][1]})`).join(", ")}`;
}

export function isCi(): boolean {
    return !["", "0", "false", undefined].includes(process.env["CI"]);
}

/** Caches the result of each detection. */
const availability = new Map<Prerequisite, boolean>();

function isAvailable(name: Prerequisite): boolean {
    const available = availability.get(name) ?? PREREQUISITES[name][0]();
    availability.set(name, available);
    return available;
}

function hasIPv6Loopback(): boolean {
    return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === "::1"));
}

function hasMountNamespaces(): boolean {
    return spawnSync("unshare", ["-m", "sh", "-c", ISOLATE_MOUNTS]).status === 0;
}

/** The engine searches the CLI's directory as well as PATH. */
function hasLanguageHost(language: string): boolean {
    const name = `pulumi-language-${language}`;
    const pulumi = findPulumi();
    return findBinary(name) !== undefined || (pulumi !== undefined && existsSync(join(pulumi, "..", name)));
}
