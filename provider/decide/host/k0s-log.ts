/** Finds faults in the log of the k0s service, which includes the output of the kubelet and containerd. */
import type { PodFault } from "../../model/checks/system-pods";

const MAX_ERRORS = 4;

/** k0s's own format: `level=info msg="…" component=kubelet`. */
const LOGRUS_LINE = /\blevel=(?<level>\w+) msg="(?<message>(?:[^"\\]|\\.)*)(?:"(?<fields>.*))?/;
const ERROR_FIELD = /\berror="((?:[^"\\]|\\.)*)/;
/** The format of Kubernetes components, nested in k0s's `msg`: `E0102 15:04:05.000000 123 file.go:42] text`. */
const KLOG_LINE = /^(?<severity>[IWEF])\d{4} [\d:.]+ +\d+ (?<source>\S+)\] (?<text>.*)/;
const SYNC_ERROR = /^"Error syncing pod, skipping" err="(?<error>.*)" pod="kube-system\/(?<pod>[^"]+)"/;
/** The end of the `err` field of a `SYNC_ERROR`: `… with CrashLoopBackOff: "back-off 10s …"`. */
const SYNC_REASON = /\bwith (?<reason>[A-Z]\w+): "(?<message>.*?)"?\]?$/;
/**
 * Boilerplate that repeats the pod's name and gives its sandbox ID. It is removed, because it is so long that the cause
 * after it would be truncated.
 */
const SANDBOX_NOISE = /^Failed to create sandbox for pod "[^"]*": (rpc error: code = \w+ desc = )?| "[0-9a-f]{64}"/g;
const BUNDLE_MESSAGE = /^(?:Loading OCI bundle (?<importing>\/.*)|OCI bundle .* loaded|Failed to load OCI bundle .*)$/;
/** containerd's own lines, which k0s quotes. The plugin has the same ID in containerd 1 and 2. */
const CONTAINERD_START = /msg=\\*"starting containerd\\*"/;
const CRI_FAILURE = /failed to load plugin.*\bio\.containerd\.grpc\.v1\.cri\b/;
/** From 1.37, k0s repeats this warning for as long as its etcd does not serve (observed.md 5). */
const ETCD_AWAITED = /msg="Failed to check peer URL, retrying"/;
const API_SERVER_START = /msg="Starting kube-apiserver"/;
/** What k0s itself prints before it exits. OpenRC reports the exit in no other way. */
export const FATAL_LINE = /^Error: /;
/** The processes that k0s waits for when it starts, by their names in a `FATAL_LINE`. */
const AWAITED_PROCESSES: readonly (readonly [RegExp, string])[] = [
    [/\bAPIServer\b/, "kube-apiserver"],
    [/\bEtcd\b/, "etcd"],
];

export interface LoggedFault extends PodFault {
    /** The whole line. It has a timestamp, so it differs if the fault occurs again. */
    readonly line: string;
}

export interface LogFindings {
    /** The last fault of each pod of `kube-system`, since the last import of an image bundle. */
    readonly faults: readonly LoggedFault[];
    /** The most recent errors that are not pod faults, without duplicates, oldest first. */
    readonly errors: readonly string[];
    /** The last line about an image bundle. */
    readonly bundle: BundleLine | undefined;
    /** Whether the CRI plugin failed at containerd's last start. Undefined if the log no longer shows that start. */
    readonly hasCriFailed: boolean | undefined;
    readonly isEtcdAwaited: boolean;
    readonly lines: readonly string[];
}

interface BundleLine {
    readonly line: string;
    /** The bundle's path, if its import has not finished. */
    readonly importing: string | undefined;
    readonly error: string | undefined;
}

export function analyzeK0sLog(log: string): LogFindings {
    const faults = new Map<string, LoggedFault>();
    const errors = new Map<string, string>();
    let bundle: LogFindings["bundle"];
    const lines = log.split("\n").filter((line) => line !== "");
    for (const line of lines) {
        const { message, error, source } = parseLine(line);
        // k0s also tries to import pulumi-mke's subdirectories of the images directory.
        if (message.includes("/images/.pulumi-mke-")) continue;
        const bundleMatch = BUNDLE_MESSAGE.exec(message);
        if (bundleMatch !== null) {
            bundle = { line, importing: bundleMatch.groups?.["importing"], error };
            faults.clear();
        }
        const fault = parsePodFault(message);
        if (fault !== undefined) faults.set(fault.pod, { ...fault, line });
        else if (error !== undefined) {
            // Deleting first moves a repeated error to the end of the map.
            errors.delete(source);
            errors.set(source, error);
        }
    }
    return {
        faults: [...faults.values()],
        errors: [...errors.values()].slice(-MAX_ERRORS),
        bundle,
        hasCriFailed: isUnresolved(lines, CRI_FAILURE, CONTAINERD_START),
        isEtcdAwaited: isUnresolved(lines, ETCD_AWAITED, API_SERVER_START) === true,
        lines,
    };
}

/** Whether the last line that matches either pattern is the fault. Undefined if no line matches. */
function isUnresolved(lines: readonly string[], fault: RegExp, resolution: RegExp): boolean | undefined {
    const last = lines.findLast((line) => fault.test(line) || resolution.test(line));
    return last === undefined ? undefined : fault.test(last);
}

/** The last errors of these processes, each of which k0s supervises. */
export function listComponentErrors(log: string, components: readonly string[]): readonly string[] {
    const lines = log.split("\n").filter((line) => components.some((name) => line.includes(`component=${name}`)));
    return analyzeK0sLog(lines.join("\n")).errors;
}

/**
 * The errors that explain why k0s does not start: those of the process that it has given up on, and then its own last
 * words. The log's last lines are usually those of the next attempt.
 */
export function quoteStartErrors(log: string): readonly string[] {
    const fatal = log.split("\n").findLast((line) => FATAL_LINE.test(line));
    const [, component] = AWAITED_PROCESSES.find(([pattern]) => pattern.test(fatal ?? "")) ?? [];
    const own = component === undefined ? [] : listComponentErrors(log, [component]);
    if (own.length > 0) return [...own, `k0s: ${fatal ?? ""}`];
    const { errors } = analyzeK0sLog(log);
    return fatal === undefined || errors.includes(`k0s: ${fatal}`) ? errors : [...errors, `k0s: ${fatal}`];
}

/** Without quorum, k0s before 1.37 exits, and logs only that etcd's health check timed out (observed.md 5). */
export function mayLackQuorum(log: string): boolean {
    return log.includes("Etcd health-check timed out");
}

interface LogLine {
    readonly message: string;
    /** Set if the line reports an error. */
    readonly error: string | undefined;
    /** The key that identifies repetitions of a line: klog's `file:line`, or else the message. */
    readonly source: string;
}

/** k0s logs the output of its child processes at level info, whatever their own level. */
function parseLine(line: string): LogLine {
    const { level, message: quoted = line, fields = "" } = LOGRUS_LINE.exec(line)?.groups ?? {};
    const message = unescapeQuotes(quoted);
    const component = /\bcomponent=(\S+)/.exec(fields)?.[1] ?? "k0s";
    const { severity = "", source, text = "" } = KLOG_LINE.exec(message)?.groups ?? {};
    if (source !== undefined) {
        // klog's severities E and F stand for error and fatal.
        const isError = "EF".includes(severity) || text.startsWith('"Probe failed"');
        return { message: text, error: isError ? `${component}: ${text}` : undefined, source };
    }
    const cause = ERROR_FIELD.exec(fields)?.[1];
    const isError = level === "error" || level === "fatal" || cause !== undefined || message.startsWith("Error: ");
    const details = cause === undefined ? "" : `: ${unescapeQuotes(cause)}`;
    return { message, error: isError ? `${component}: ${message}${details}` : undefined, source: message };
}

/** Messages are quoted up to three times: by the kubelet's error, by klog and by k0s. */
function unescapeQuotes(text: string): string {
    return text.replace(/\\+"/g, '"');
}

function parsePodFault(text: string): PodFault | undefined {
    const { error, pod } = SYNC_ERROR.exec(text)?.groups ?? {};
    if (error === undefined || pod === undefined) return undefined;
    const { reason = "FailedSync", message = error } = SYNC_REASON.exec(error)?.groups ?? {};
    return { pod, reason, message: message.replace(SANDBOX_NOISE, "") };
}
