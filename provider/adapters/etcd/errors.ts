import { certificateValidityAdvice } from "../../basics/certificate-dates";
import { ApiError, ConnectionError, messageOf, MkeError } from "../../basics/errors";
import { outOfSpaceAdvice } from "../../basics/etcd-space";

const DEADLINE_EXCEEDED = 4;
const UNAVAILABLE = 14;

/** Transient errors. They are matched by text, because permanent errors share their gRPC codes. */
const TRANSIENT_MESSAGES = [
    "unhealthy cluster",
    "leader changed",
    "no leader",
    "request timed out",
    "too many requests",
    "not ready",
    "raft: stopped",
    "server stopped",
];
/** Permanent errors, even if their code suggests a transient one. */
const PERMANENT_MESSAGES = [
    "not enough started members",
    "not supported for learner",
    "member not found",
    "can only promote",
];

const TOO_FEW_MEMBERS_ADVICE =
    "Too few other members are running to keep quorum; list the members with `pulumi-mke inspect` and start the stopped ones first.";

export interface GrpcFailure {
    readonly code: number | undefined;
    readonly text: string;
}

/**
 * Parses the gRPC code and text, which the etcd3 client reports only in the error's message:
 * `GRPCUnavailableError: 14 UNAVAILABLE: etcdserver: unhealthy cluster`.
 */
export function parseGrpcFailure(error: unknown): GrpcFailure {
    const message = messageOf(error);
    const match = /^(?:\w+: )?(?<code>\d+) [A-Z_]+: (?<text>[^]*)$/.exec(message);
    return match?.groups
        ? { code: Number(match.groups["code"]), text: match.groups["text"] ?? "" }
        : { code: undefined, text: message };
}

export function isMemberNotFound(error: unknown): boolean {
    return parseGrpcFailure(error).text.includes("member not found");
}

export function isCompacted(error: unknown): boolean {
    return parseGrpcFailure(error).text.includes("has been compacted");
}

/**
 * Converts a failed call's error to an ApiError or a ConnectionError. `tunnelError` is the failure of the SSH tunnel,
 * if any. etcd's own errors mention `etcdserver`, `raft` or `rpc`, so any other UNAVAILABLE is a connection error.
 */
export function classifyEtcdError(host: string, callName: string, error: unknown, tunnelError?: unknown): MkeError {
    if (error instanceof MkeError) return error;
    const { code, text } = parseGrpcFailure(error);
    const isFromEtcd = /etcdserver|raft|rpc/.test(text);
    if (!isFromEtcd && (code === UNAVAILABLE || code === DEADLINE_EXCEEDED || code === undefined)) {
        return connectionError(host, callName, text, tunnelError ?? error);
    }
    const isPermanent = PERMANENT_MESSAGES.some((part) => text.includes(part));
    const mayPass = code === UNAVAILABLE || TRANSIENT_MESSAGES.some((part) => text.includes(part));
    return new ApiError({
        stage: "asking etcd",
        host,
        what: `${callName}: ${text}`,
        code,
        kind: mayPass && !isPermanent ? "api-busy" : "api-rejected",
        advice: text.includes("not enough started members") ? TOO_FEW_MEMBERS_ADVICE : undefined,
        ...outOfSpaceAdvice(text),
        cause: error,
    });
}

function connectionError(host: string, callName: string, text: string, cause: unknown): MkeError {
    if (cause instanceof MkeError) return cause;
    const reason = messageOf(cause).includes(text) ? text : `${text} (${messageOf(cause)})`;
    const advice = certificateValidityAdvice(reason);
    return new ConnectionError({ stage: "asking etcd", host, what: `${callName}: ${reason}`, advice, cause });
}
