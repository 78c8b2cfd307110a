/**
 * The wire format of a remote POSIX shell script, which is sent to the standard input of `sh -s`:
 *
 *     # pulumi-mke:<name>
 *     KEY='value'
 *     # end of values
 *     <the body, wrapped by `encodeScript`>
 *
 * A value may span lines; a single quote in it is escaped as `'\''`. The output of the script is printed between
 * `===== pulumi-mke begin` and `===== pulumi-mke end <exit code>`, to separate it from anything that a shell profile
 * or a logout script prints.
 */
import type { Deadline } from "../../basics/deadline";
import { shellQuote } from "../../basics/shell";

export const SCRIPT_NAMES = [
    "probe",
    "read-files",
    "write-file",
    "move-file",
    "move-tree",
    "keep-copies",
    "remove-files",
    "exists",
    "file-size",
    "sha256",
    "upload-begin",
    "upload-finish",
    "download",
    "swap-binary",
    "restore-binary",
    "k0s-version",
    "token-create",
    "token-invalidate",
    "install-service",
    "service",
    "service-state",
    "journal",
    "backup",
    "restore",
    "fence",
    "stop-pods",
    "reset",
    "clean-up",
    "describe-files",
    "list-files",
    "list-images",
    "list-plugins",
    "list-listeners",
    "make-directories",
    "own-files",
    "unknown-names",
    "check-flags",
    "sysinfo",
    "check-drop-in",
    "remove-material",
    "selinux-rules",
    "selinux-label",
    "find-units",
    "maintenance-status",
    "unit",
    "resolve",
    "check-reset",
    "run-command",
    "reboot-required",
    "reboot",
    "release-pod-addresses",
    "delete-pod-routes",
    "reject-connections",
    "volume-describe",
    "volume-copy",
    "volume-send",
    "volume-receive",
] as const;

export type ScriptName = (typeof SCRIPT_NAMES)[number];

/**
 * An address can move to another machine during an operation. So a script that changes a host first verifies that it
 * runs on the expected machine (see machine-guard.ts). The scripts listed here change nothing, and skip that check.
 * Reading from the wrong machine is safe, because the next script that would change that machine fails the check.
 */
const READ_ONLY_SCRIPTS: ReadonlySet<ScriptName> = new Set([
    "probe",
    "read-files",
    "exists",
    "file-size",
    "sha256",
    "k0s-version",
    "service-state",
    "journal",
    "describe-files",
    "list-files",
    "list-images",
    "list-plugins",
    "list-listeners",
    "unknown-names",
    "check-flags",
    "sysinfo",
    "selinux-rules",
    "find-units",
    "maintenance-status",
    "resolve",
    "check-reset",
    "reboot-required",
    "volume-describe",
] as const);

export function isReadOnlyScript(name: ScriptName): boolean {
    return READ_ONLY_SCRIPTS.has(name);
}

export type ScriptVariables = Readonly<Record<string, string>>;

/** Runs a script from `scripts/`, and throws if it fails. */
export type RunScript<Result = Buffer> = (
    name: ScriptName,
    values: ScriptVariables,
    stage: string,
    deadline: Deadline,
) => Promise<Result>;

export interface ScriptResult {
    readonly exitCode: number;
    readonly stdout: Buffer;
}

/** The prefix of a script's first line. */
export const SCRIPT_HEADER_PREFIX = "# pulumi-mke:";
const END_OF_VALUES = "# end of values\n";
const BEGIN_DELIMITER = "===== pulumi-mke begin\n";
const END_DELIMITER = "\n===== pulumi-mke end ";
const VARIABLE_NAME_PATTERN = /^[A-Z][A-Z0-9_]*$/;

/**
 * A background loop that writes a NUL byte to stderr every three seconds. sshd's ChannelTimeout closes a session
 * without traffic, and SSH keepalives do not count as traffic. The loop ends when the shell exits. All streams of
 * `sleep` are redirected, so that a leftover `sleep` process cannot keep the SSH channel open.
 */
const HEARTBEAT =
    `(while sleep 3 2>/dev/null && kill -0 $$ 2>/dev/null; do printf '\\000' >&2; done) </dev/null >/dev/null &\n` +
    "pulumi_mke_heartbeat=$!";

/**
 * Wraps the body in a function, which the shell runs only after reading all of it, so a truncated script does nothing.
 * The body's stdin is /dev/null, so it cannot consume the rest of the script. After `limitSeconds`, a watchdog kills
 * the script and its children, because sshd would leave them running after a lost connection.
 */
export function encodeScript(name: string, values: ScriptVariables, body: string, limitSeconds?: number): string {
    return [
        ...definitionLines(name, values, body),
        ...(limitSeconds === undefined ? [] : [watchdogCommand(limitSeconds)]),
        HEARTBEAT,
        "printf '===== pulumi-mke begin\\n'",
        "(set -eu; pulumi_mke_program) </dev/null",
        "printf '\\n===== pulumi-mke end %s\\n' \"$?\"",
        ...(limitSeconds === undefined ? [] : ['kill "$pulumi_mke_watchdog" 2>/dev/null']),
        'kill "$pulumi_mke_heartbeat" 2>/dev/null',
        "exit 0",
        "",
    ].join("\n");
}

/**
 * Encodes a script whose standard streams carry data, as one line that precedes its input. Its exit code is that of
 * the SSH command. A heartbeat that cannot be written terminates the script, because the channel has closed.
 */
export function encodeStreamScript(name: string, values: ScriptVariables, body: string): string {
    const lines = [
        ...definitionLines(name, values, body),
        `(trap '' PIPE; while sleep 3 2>/dev/null && kill -0 $$; do printf '\\000' >&2 || kill -TERM 0; done) </dev/null >/dev/null &`,
        "pulumi_mke_heartbeat=$!",
        "(set -eu; pulumi_mke_program)",
        'pulumi_mke_code=$?; kill "$pulumi_mke_heartbeat" 2>/dev/null; exit "$pulumi_mke_code"',
    ];
    return `${Buffer.from(lines.join("\n")).toString("base64")}\n`;
}

function definitionLines(name: string, values: ScriptVariables, body: string): string[] {
    return [
        `${SCRIPT_HEADER_PREFIX}${name}`,
        ...Object.entries(values).map(([key, value]) => formatAssignment(key, value)),
        END_OF_VALUES + "PATH=${PATH:+$PATH:}/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C",
        "export PATH LC_ALL",
        "umask 022",
        "pulumi_mke_program() {",
        body,
        "}",
    ];
}

/** Returns undefined if the end delimiter is missing, which means that the script did not complete. */
export function decodeResult(output: Buffer): ScriptResult | undefined {
    const begin = output.indexOf(BEGIN_DELIMITER);
    const end = output.lastIndexOf(END_DELIMITER);
    if (begin < 0 || end < begin + BEGIN_DELIMITER.length - 1) return undefined;
    const exitCodeMatch = /^(\d+)\n/.exec(
        output.subarray(end + END_DELIMITER.length, end + END_DELIMITER.length + 8).toString("latin1"),
    );
    if (exitCodeMatch === null) return undefined;
    const start = begin + BEGIN_DELIMITER.length;
    return { exitCode: Number(exitCodeMatch[1]), stdout: output.subarray(start, Math.max(start, end)) };
}

/** True once the body has started: from here on it may have changed something. */
export function hasScriptStarted(output: Buffer): boolean {
    return output.includes(BEGIN_DELIMITER);
}

/**
 * A background job that sleeps for `seconds` and then kills the script's process group (`kill -TERM 0`). A script that
 * finishes in time sends TERM to the job, and the trap cancels the sleep. The job's streams are redirected, because
 * sshd keeps the channel open while any process holds the channel's streams.
 */
function watchdogCommand(seconds: number): string {
    const sleep = `sleep ${Math.ceil(seconds)} & s=$!; trap 'kill "$s"; exit' TERM; wait "$s" && trap - TERM && kill -TERM 0`;
    return `(${sleep}) </dev/null >/dev/null 2>&1 &\npulumi_mke_watchdog=$!`;
}

function formatAssignment(key: string, value: string): string {
    if (!VARIABLE_NAME_PATTERN.test(key)) throw new Error(`invalid script variable name: ${key}`);
    if (value.includes("\0")) throw new Error(`the value of ${key} contains a NUL character`);
    return `${key}=${shellQuote(value)}`;
}
