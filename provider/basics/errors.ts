/**
 * Error classes. The summary of a message (message.ts) is `<stage> on <host>: <what failed> (exit N)`, and its evidence
 * is abridged. The code that creates an error states its kind, and the code that catches it names the kinds
 * that it handles.
 */

import { type Classification, classify, type Concern } from "./concerns";
import { runbookLink, type Topic } from "./topics";
import { type Advice, type Effect, formatMessage, type Message, splitLines } from "./message";
import { firstLine, printable } from "./text";

export type { Advice, Effect };

/** Enough lines to show why a command failed, without flooding Pulumi's summary. */
const OUTPUT_LINES = 12;
/** The evidence may start with a quoted cause, or with the first of several findings. */
const LEADING_LINES = 2;

/**
 * The sentence for a failure that precedes the operation's first change. It mentions only this node, because the run
 * may have changed others.
 */
export function nothingChangedNote(hasEarlierChanges: boolean): Effect {
    return {
        effect: hasEarlierChanges ? "Nothing more was changed on this node." : "Nothing was changed on this node.",
    };
}

/**
 * Why an operation cannot proceed. A planner returns it as a `Refusal`, every error carries one, and dry runs report
 * it.
 */
export interface Diagnosis extends Message, Classification {
    /** The stage in the error message; default `planning the operation`. */
    readonly stage?: string;
    /** The supporting observations, one per line. */
    readonly evidence: readonly string[];
    /** The next step, if it needs no runbook. */
    readonly advice?: string;
}

/** The part that has failed, for the callers to which the same kind means something else there. */
export type Source =
    /** The search for a helper controller, so the node's own host is not the cause. */
    | "helper-search"
    /** The probe of the node's host, whose result contradicts the inputs or the state. */
    | "probe"
    /** The SSH login to a controller. */
    | "login"
    /** The SSH login to a host that a restore has declared gone. */
    | "lost-host"
    /** The command of `connection.tunnel`. That says nothing about its destination. */
    | "tunnel"
    /** A running controller's file with the credentials for its API server or etcd. */
    | "credentials"
    /** The cluster's storage, which is not the etcd that k0s manages. No other controller would do better. */
    | "storage";

export interface ErrorDetails extends Message, Classification {
    /** What was being done, as in the log: `joining etcd`. */
    readonly stage: string;
    /** The host's address. Absent if the error does not concern a single host. */
    readonly host?: string | undefined;
    readonly source?: Source | undefined;
    readonly exitCode?: number | undefined;
    /** The inputs of the deadlines that the message advises raising, such as `timeouts.lock`. */
    readonly timeoutsToRaise?: readonly string[] | undefined;
    readonly cause?: unknown;
    /** Overrides what `isTransient` derives from the kind. Only the loops that repeat a call read it. */
    readonly isTransient?: boolean;
    /** The host is hardened, and the advice names the settings that it needs. Other hosts probably need them too. */
    readonly isHardened?: true;
    /** A check has found an obstacle that no step of the run is expected to remove, so it fails a live preview. */
    readonly isFinal?: boolean;
    /** The SSH server has rejected every credential. */
    readonly isLoginRejected?: true;
    /** The host is new, and may only have rejected the login because its authorized key is not installed yet. */
    readonly mayKeyBeLate?: true;
    /** Neither the connection settings nor the environment have an SSH credential. */
    readonly lacksCredentials?: true;
    /** The controllers that a search has tried, if none of them has responded to SSH. */
    readonly hostsOutOfReach?: readonly string[];
    /** The operation only stopped because another one failed. It reports that in one line, so that the failure stands out. */
    readonly followsFailure?: boolean | undefined;
    /** The cell of node-matrix.md that refuses the operation. It is not printed. */
    readonly matrixCell?: { readonly scenario: number; readonly verdict: string | undefined } | undefined;
}

/** The host, or a server behind it, has not responded. Only this is "unreachable", and it is no proof of death. */
export const UNREACHABLE = ["no-response", "port-closed", "dropped"] as const;
/** Another attempt with the same settings would fail too. */
export const NO_ACCESS = ["no-access", "no-forwarding"] as const;
export const NO_CONNECTION = [...UNREACHABLE, ...NO_ACCESS, "host-key"] as const;
/** The host could not be examined. It may be dead, slow, or closed to these credentials. */
export const UNOBSERVED = [...NO_CONNECTION, "timeout"] as const;
export const API_UNAVAILABLE = ["api-busy", "api-broken"] as const;
export const API_ERROR = [...API_UNAVAILABLE, "api-rejected"] as const;
/** The route to a host or to the cluster has failed, and may work again in a moment. */
export const OUTAGE = [...UNREACHABLE, ...API_UNAVAILABLE] as const;
/** Repeating the call may succeed without any intervention. */
export const MAY_PASS = [...OUTAGE, "timeout"] as const;
/** A check that fails like this has reached no verdict. */
export const INCONCLUSIVE = [...MAY_PASS, "no-access", "host-key", "lock", "cancelled", "engine-gone"] as const;
/** No listed host is a controller, and neither the program nor the state names a cluster. */
export const NO_CLUSTER = ["no-cluster", "secret-hosts"] as const;
const NO_HELPER = [...NO_CLUSTER, "cluster-gone", "lone-controller", "other-cluster"] as const;
export const REFUSAL = ["refused", "host-changed", "cancelled", ...NO_HELPER] as const;

/** The table under "Failures" in docs/development/architecture.md states what each kind proves. */
export type FailureKind =
    | (typeof NO_CONNECTION | typeof API_ERROR | typeof REFUSAL)[number]
    | ("timeout" | "command-failed" | "lock" | "other-machine" | "engine-gone" | "invalid-input" | "local-file");

export type Failure<Kind extends FailureKind> = MkeError & { readonly kind: Kind };

/** True if `error` has one of these kinds. Without any, it is true for every failure. It is never true for a bug. */
export function isFailure<Kind extends FailureKind>(
    error: unknown,
    ...kinds: readonly (Kind | readonly Kind[])[]
): error is Failure<Kind> {
    return error instanceof MkeError && (kinds.length === 0 || kinds.flat().some((kind) => kind === error.kind));
}

export function comesFrom(
    error: unknown,
    ...sources: readonly Source[]
): error is MkeError & { details: { source: Source } } {
    return isFailure(error) && sources.some((source) => source === error.details.source);
}

/** Awaits `call`. `answer` converts a failure of these kinds, or every failure for "any". Other errors propagate. */
export function recover<T, U>(
    call: Promise<T>,
    kinds: readonly FailureKind[] | "any",
    answer: (error: MkeError) => U | Promise<U>,
): Promise<T | U> {
    return call.catch((error: unknown) => {
        if (!isFailure(error) || (kinds !== "any" && !kinds.includes(error.kind))) throw error;
        return answer(error);
    });
}

export abstract class MkeError extends Error {
    abstract readonly kind: FailureKind;

    constructor(readonly details: ErrorDetails) {
        super(formatErrorMessage(details), { cause: details.cause });
        this.name = new.target.name;
    }

    get concern(): Concern | undefined {
        return this.details.concern;
    }

    get topic(): Topic | undefined {
        return classify(this.details).topic;
    }

    /** Unabridged. For a failed command, this is its output. */
    get evidence(): string {
        return splitLines(this.details.evidence).join("\n");
    }

    get diagnosis(): Diagnosis {
        const { stage, what } = this.details;
        const evidence = splitLines(this.evidence).filter((line) => line !== "");
        const advice = flattenAdvice(this.details.advice).filter((sentence) => typeof sentence === "string");
        return {
            stage,
            what,
            evidence,
            ...classify(this.details),
            ...(advice.length > 0 && { advice: adviceText(advice) }),
        };
    }

    /**
     * Returns a copy of the same class with one more sentence of advice. The original is not modified, because
     * concurrent operations may share it.
     */
    withAddedAdvice(sentence: string | Effect, classification?: Classification): this {
        return this.withDetails({ ...classification, advice: [this.details.advice, sentence] });
    }

    /** Returns a copy of the same class with these details replaced. */
    withDetails(changes: Partial<ErrorDetails>): this {
        const details = { ...this.details, ...changes };
        const copy = new Error(formatErrorMessage(details), { cause: details.cause });
        Object.assign(copy, this, { details });
        return Object.setPrototypeOf(copy, Object.getPrototypeOf(this) as object) as this;
    }
}

/** The inputs are invalid, or conflict with the observed state. Nothing was changed. */
export class InputError extends MkeError {
    readonly kind = "invalid-input";
}

/**
 * A safety rule or the table of allowed node states (node-matrix.md) forbids the next step. The advice states what
 * the operation had already changed, usually nothing.
 */
export class RefusedError extends MkeError {
    constructor(
        details: ErrorDetails,
        readonly kind: (typeof REFUSAL)[number] = "refused",
    ) {
        super(details);
    }
}

/** A file on the machine that runs Pulumi cannot be read or written. */
export class LocalFileError extends MkeError {
    readonly kind = "local-file";
}

/** The address now leads to a different machine than the operation was planned for. That machine was not changed. */
export class OtherMachineError extends MkeError {
    readonly kind = "other-machine";
}

export type ConnectionDetails = ErrorDetails & { readonly kind?: (typeof NO_CONNECTION)[number] };

/** A host, or a server behind it, is unreachable or has stopped responding. */
export class ConnectionError extends MkeError {
    readonly kind: (typeof NO_CONNECTION)[number];

    constructor({ kind = "no-response", ...details }: ConnectionDetails) {
        super(details);
        this.kind = kind;
    }
}

const TUNNEL_ADVICE =
    'Set `connection.tunnel: "command"` on every node, also in `cluster.connection` if you set that, to connect through a command on the host instead (CLI: `--tunnel command`).';

const ALLOW_FORWARDING_ADVICE = adviceText([
    "To allow forwarding, set `DisableForwarding no`, `AllowTcpForwarding yes` (or `local`) and " +
        "`PermitOpen any` for this user in sshd_config and its included files, and reload sshd.",
    "The key in authorized_keys must not have `restrict`, `no-port-forwarding` or `permitopen`.",
]);

export const BASTION_FORWARDING_ADVICE: Advice = [
    "A bastion host needs port forwarding, even with `connection.tunnel`.",
    ALLOW_FORWARDING_ADVICE,
];

/** Unlike other connection errors, this is a finding about the host, which does respond. */
export function forwardingForbiddenError(details: Omit<ErrorDetails, "what"> & Partial<ErrorDetails>): ConnectionError {
    const what = "its SSH server forbids port forwarding";
    const advice = [TUNNEL_ADVICE, ALLOW_FORWARDING_ADVICE];
    return new ConnectionError({ what, advice, ...details, isHardened: true, kind: "no-forwarding" });
}

/** A remote command failed, or its output cannot be parsed. */
export class CommandError extends MkeError {
    readonly kind = "command-failed";
}

type ApiDetails = ErrorDetails & { readonly kind?: ApiError["kind"]; readonly code?: number | undefined };

/** The Kubernetes API, etcd or a registry returned an error. */
export class ApiError extends MkeError {
    readonly kind: (typeof API_ERROR)[number];
    /** The HTTP status or gRPC code, if any. */
    readonly code: number | undefined;

    constructor({ kind = "api-rejected", code, ...details }: ApiDetails) {
        super(details);
        this.kind = kind;
        this.code = code;
    }
}

/** A wait timed out. `what` describes the last observed state. */
export class TimeoutError extends MkeError {
    readonly kind = "timeout";
}

/** Another operation holds the lock, or this operation has lost it. */
export class LockError extends MkeError {
    readonly kind = "lock";
}

/** True if the error says nothing about the host or the cluster unless it lasts (basics/retry.ts). */
export function isTransient(error: unknown): error is MkeError {
    return isFailure(error) && (error.details.isTransient ?? isFailure(error, UNREACHABLE, "api-busy"));
}

/** Searches `error` and its causes. */
export function findCause(error: unknown, matches: (failure: MkeError) => boolean): MkeError | undefined {
    if (isFailure(error) && matches(error)) return error;
    return error instanceof Error ? findCause(error.cause, matches) : undefined;
}

export function findHardenedHostError(error: unknown): MkeError | undefined {
    return findCause(error, ({ details }) => details.isHardened === true);
}

/** The error whose advice makes a running controller usable: it lacks only a file, or a setting of sshd. */
export function findRepairableError(error: unknown): MkeError | undefined {
    return comesFrom(error, "credentials") ? error : findHardenedHostError(error);
}

export function isDropped(error: unknown): error is Failure<"dropped"> {
    return isFailure(error, "dropped");
}

/** The message of any thrown value. Note that a parser's message may quote its input. */
export function messageOf(error: unknown): string {
    return printable(error instanceof Error ? error.message : String(error));
}

/** The summary of the message, without its evidence and advice. */
export function reasonOf(error: unknown): string {
    return firstLine(messageOf(error));
}

/** Shortens another error's message, to quote it in a text that already states this host, and perhaps this stage. */
export function withoutLocation(message: string, host: string | undefined, stage?: string): string {
    const [location = "", ...rest] = message.split(": ");
    const suffix = ` on ${host ?? ""}`;
    const quotedStage = location.endsWith(suffix) ? location.slice(0, -suffix.length) : location;
    return (quotedStage === stage ? rest : [quotedStage, ...rest]).join(": ");
}

export function adviceText(advice: Advice): string {
    return flattenAdvice(advice)
        .map((sentence) => (typeof sentence === "string" ? sentence : sentence.effect))
        .join("\n");
}

export function flattenAdvice(advice: Advice): (string | Effect)[] {
    if (advice === undefined || advice === "") return [];
    return typeof advice === "string" || "effect" in advice ? [advice] : advice.flatMap(flattenAdvice);
}

function summaryOf({ stage, host, what, exitCode }: ErrorDetails): string {
    const location = host === undefined ? stage : `${stage} on ${host}`;
    return `${location}: ${what}${exitCode === undefined ? "" : ` (exit ${exitCode})`}`;
}

function formatErrorMessage(details: ErrorDetails): string {
    const { evidence, advice, followsFailure = false } = details;
    const topic = followsFailure ? undefined : classify(details).topic;
    const message = formatMessage({
        what: summaryOf(details),
        evidence: abridge(splitLines(evidence)),
        advice: [advice, topic && runbookLink(topic)],
    });
    return printable(message);
}

function abridge(evidence: readonly string[]): string[] {
    const lines = evidence.map((line) => line.trimEnd()).filter((line) => line !== "");
    const omittedCount = lines.length - LEADING_LINES - OUTPUT_LINES;
    if (omittedCount <= 1) return lines;
    return [...lines.slice(0, LEADING_LINES), `… ${omittedCount} more lines`, ...lines.slice(-OUTPUT_LINES)];
}
