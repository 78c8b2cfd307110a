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
const PULUMI_HINT = "https://www.pulumi.com/docs/install";

interface Detector {
    readonly detect: () => boolean;
    /** Explains how to install the prerequisite. */
    readonly hint: string;
}

const binary = (name: string, hint = `apt-get install ${name}`): Detector => ({
    detect: () => findBinary(name) !== undefined,
    hint,
});
const executable = (path: string, hint: string): Detector => ({ detect: () => isExecutable(path), hint });
const openSsh = (major: number, minor: number): Detector => ({
    detect: () => isOpenSshAtLeast(NEWEST_SSHD, major, minor),
    hint: `OpenSSH ${major}.${minor} or newer, installed or by test/world/lab/components.sh with its folder in LAB_BIN`,
});

const PREREQUISITES = {
    root: { detect: () => process.getuid?.() === 0, hint: "run the tests as root" },
    "mount namespaces": { detect: hasMountNamespaces, hint: "run the tests as root" },
    FUSE: { detect: () => spawnSync("sh", ["-c", ": </dev/fuse"]).status === 0, hint: "modprobe fuse" },
    sshd: executable(SSHD, "apt-get install openssh-server"),
    PerSourcePenalties: openSsh(9, 8),
    "sshd with ML-KEM": openSsh(9, 9),
    IPv6: { detect: hasIPv6Loopback, hint: "give the loopback interface the address ::1" },
    "ssh-agent": executable("/usr/bin/ssh-agent", "apt-get install openssh-client"),
    puttygen: binary("puttygen", "apt-get install putty-tools"),
    sudo: executable("/usr/bin/sudo", "apt-get install sudo"),
    useradd: executable("/usr/sbin/useradd", "apt-get install passwd"),
    openssl: binary("openssl"),
    curl: binary("curl"),
    wget: binary("wget"),
    script: binary("script", "apt-get install bsdutils"),
    age: binary("age"),
    chromium: binary("chromium"),
    jq: binary("jq"),
    rsync: binary("rsync"),
    setfacl: binary("setfacl", "apt-get install acl"),
    setfattr: binary("setfattr", "apt-get install attr"),
    flock: binary("flock", "apt-get install util-linux"),
    bash: binary("bash"),
    dash: binary("dash"),
    busybox: binary("busybox"),
    openrc: binary("openrc/sbin/openrc-run", COMPONENTS_HINT),
    fish: binary("fish"),
    tcsh: binary("tcsh"),
    etcd: binary("etcd", COMPONENTS_HINT),
    etcdctl: binary("etcdctl", COMPONENTS_HINT),
    "kube-apiserver": binary("kube-apiserver", COMPONENTS_HINT),
    pulumi: { detect: () => findPulumi() !== undefined, hint: PULUMI_HINT },
    "pulumi-language-nodejs": { detect: () => hasLanguageHost("nodejs"), hint: PULUMI_HINT },
    "pulumi-language-python": { detect: () => hasLanguageHost("python"), hint: PULUMI_HINT },
    registry: binary("registry", "put Docker's registry binary in LAB_BIN"),
} satisfies Record<string, Detector>;

export type Prerequisite = keyof typeof PREREQUISITES;

/** `parts` lists the prerequisites that may be missing even in CI. */
const optional = JSON.parse(readFileSync(join(root, "test/may-be-skipped.json"), "utf8")) as { parts: object };
const isRequiredInCi = (name: Prerequisite): boolean => !(name in optional.parts);

/** Describes the missing prerequisites, or returns undefined if all are available. */
export function describeMissing(...names: readonly Prerequisite[]): string | undefined {
    const missing = names.filter((name) => !isAvailable(name));
    return missing.length === 0 ? undefined : `missing here: ${withHints(missing)}`;
}

/** Skips the test or suite if a prerequisite is missing. In CI, throws instead unless the prerequisite is optional. */
export function skipWithout(context: Context, ...names: readonly Prerequisite[]): void {
    const reason = describeMissing(...names);
    if (reason === undefined) return;
    if (isCi() && !names.filter(isRequiredInCi).every(isAvailable)) throw new Error(reason);
    console.log(`    skipped: ${reason}`);
    context.skip();
}

/** Describes the missing prerequisites that CI requires, or returns undefined if there are none. */
export function missingInCi(isPresent: (name: Prerequisite) => boolean = isAvailable): string | undefined {
    const required = (Object.keys(PREREQUISITES) as Prerequisite[]).filter(isRequiredInCi);
    const missing = required.filter((name) => !isPresent(name));
    return missing.length === 0 ? undefined : `CI is set, and tests cannot run without: ${withHints(missing)}`;
}

function withHints(names: readonly Prerequisite[]): string {
    return names.map((name) => `${name} (${PREREQUISITES[name].hint})`).join(", ");
}

export function isCi(): boolean {
    return !["", "0", "false", undefined].includes(process.env["CI"]);
}

/** Caches the result of each detection. */
const availability = new Map<Prerequisite, boolean>();

function isAvailable(name: Prerequisite): boolean {
    const available = availability.get(name) ?? PREREQUISITES[name].detect();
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
