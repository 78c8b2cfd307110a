/**
 * Implements `npm run test:lab [-- NAME…]`: runs the lab tests once for each k0s binary in K0S_BINARIES or K0S_BINARY.
 * LAB_BIN lists, in the same order, a directory with etcdctl and any components that the binary does not embed.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { type MembershipProtocol, membershipProtocolOf } from "../../../provider/decide/etcd/membership-protocol";
import { findPulumi } from "../support/find-pulumi";

/**
 * The ways in which k0s versions change etcd's membership (see docs/development/observed.md 11). With A, the leader
 * removes a leaving member immediately. With B, that member is shut down first. With C, members join as learners and
 * remove themselves.
 */
const PROTOCOLS: readonly MembershipProtocol[] = ["A", "B", "C"];

interface SuiteResult {
    readonly version: string;
    readonly passed: boolean;
}

/** These tests are long, so they run only if they are named on the command line. */
const ON_REQUEST = ["chaos.test.js", "emulated-worker.test.js"];

/** Returns the test files whose names start with one of the arguments, or all files if there are no arguments. */
function testFiles(): string[] {
    const prefixes = process.argv.slice(2);
    const files = readdirSync(__dirname).filter((name) => name.endsWith(".test.js"));
    const isRequested = (name: string): boolean => prefixes.some((prefix) => name.startsWith(prefix));
    const chosen = files.filter((name) => (prefixes.length === 0 ? !ON_REQUEST.includes(name) : isRequested(name)));
    return chosen.sort().map((name) => join(__dirname, name));
}

function pathsIn(variable: string): string[] {
    return (process.env[variable] ?? "").split(delimiter).filter((path) => path !== "");
}

async function runSuite(binary: string, binDirectory: string | undefined): Promise<SuiteResult> {
    const version = execFileSync(binary, ["version"], { encoding: "utf8" }).trim();
    const mocha = createRequire(__filename).resolve("mocha/bin/mocha.js");
    const args = [mocha, "--no-config", "--bail", "--enable-source-maps", ...testFiles()];
    const env = { ...process.env, K0S_BINARY: binary, ...(binDirectory !== undefined && { LAB_BIN: binDirectory }) };
    const child = spawn(process.execPath, args, { stdio: "inherit", env });
    await once(child, "exit");
    return { version, passed: child.exitCode === 0 };
}

/** Reports the results by membership protocol, including the protocols that no binary covered. */
function summary(runs: readonly SuiteResult[]): string[] {
    return PROTOCOLS.flatMap((protocol) => {
        const matching = runs.filter(({ version }) => membershipProtocolOf(version) === protocol);
        if (matching.length === 0) return [`lab: protocol ${protocol} was not tested: no k0s binary uses it`];
        return matching.map(
            ({ version, passed }) => `lab: protocol ${protocol}: k0s ${version} ${passed ? "passed" : "FAILED"}`,
        );
    });
}

async function main(): Promise<void> {
    const listed = pathsIn("K0S_BINARIES");
    const binaries = listed.length > 0 ? listed : pathsIn("K0S_BINARY");
    if (binaries.length === 0) {
        console.log("lab: skipped, K0S_BINARY does not name a k0s binary");
        return;
    }
    if (findPulumi() === undefined) {
        console.log("lab: skipped, there is no Pulumi CLI on PATH or in ~/.pulumi");
        return;
    }
    const binDirectories = pathsIn("LAB_BIN");
    const runs: SuiteResult[] = [];
    for (const [index, binary] of binaries.entries()) {
        runs.push(await runSuite(binary, binDirectories[index] ?? binDirectories[0]));
    }
    for (const line of summary(runs)) console.log(line);
    if (runs.some(({ passed }) => !passed)) process.exitCode = 1;
}

void main();
