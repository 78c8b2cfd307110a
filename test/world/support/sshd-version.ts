/** Locates sshd binaries and checks their versions. */
import { spawnSync } from "node:child_process";
import { findBinary } from "./server-process";

/** sshd re-executes itself for each connection, so it must be started by its absolute path. */
export const SSHD = findBinary("sshd") ?? "/usr/sbin/sshd";
/** The newest available sshd. Its build may lack support for PAM and for this system's password hashes. */
export const NEWEST_SSHD = findBinary("openssh/bin/sshd") ?? SSHD;

/** Returns whether the binary is OpenSSH of at least this version. */
export function isOpenSshAtLeast(binary: string, major: number, minor: number): boolean {
    const { stdout, stderr } = spawnSync(binary, ["-V"], { encoding: "utf8" });
    const version = /OpenSSH_(\d+)\.(\d+)/.exec(`${stdout}${stderr}`);
    const [foundMajor = 0, foundMinor = 0] = version?.slice(1).map(Number) ?? [];
    return foundMajor > major || (foundMajor === major && foundMinor >= minor);
}
