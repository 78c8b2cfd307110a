import { adviceText, ApiError, type ErrorDetails } from "../../basics/errors";
import { outOfSpaceAdvice } from "../../basics/etcd-space";
import { firstLine } from "../../basics/text";
import { objectOrEmpty, parseJsonObject } from "../../model/raw-object";
import type { HttpRequest, HttpResponse } from "./transport";

export const NOT_FOUND = 404;
export const CONFLICT = 409;
export const GONE = 410;
export const INVALID = 422;
const REQUEST_TIMEOUT = 408;
export const TOO_MANY_REQUESTS = 429;
const SERVER_ERROR = 500;
/** These server errors come from a broken add-on or setting, or from a full etcd, and stay until that is repaired. */
const LASTING_REASON = /webhook|^service unavailable$|space exceeded|decrypt|transform|audit event/i;
const ADVICE_FORBIDDEN = adviceText([
    "The admin certificate is not accepted. Check that it has not expired, and that the CA in this " +
        "controller's pki/ is the running cluster's.",
    "Or name another controller in `cluster.controllers`.",
]);

/** An entry of a `Status` object's `details.causes`. */
export interface StatusCause {
    readonly reason?: string;
    readonly message?: string;
}

/** An unsuccessful response. The message includes only the server's reason, because the rest may hold secrets. */
export class KubeError extends ApiError {
    constructor(
        details: ErrorDetails,
        override readonly code: number,
        /** The server's error message. */
        readonly reason: string,
        readonly causes: readonly StatusCause[],
    ) {
        super({ ...details, code, kind: kindOf(code, reason) });
    }
}

/** The API server's response, for a caller that examines the server itself. Undefined if `error` is not a response. */
export function responseOf(error: unknown): Pick<KubeError, "code" | "reason"> | undefined {
    return error instanceof KubeError ? error : undefined;
}

export function errorFromResponse(
    host: string,
    { method, path }: Pick<HttpRequest, "method" | "path">,
    { status, text }: Pick<HttpResponse, "status" | "text">,
): KubeError {
    const { reason, causes } = parseStatus(text);
    const details = {
        stage: "calling the Kubernetes API",
        host,
        what: `${method} ${path.split("?")[0]}: ${status} ${reason}`.trimEnd(),
        advice: rejectsCredentials(status, reason) ? ADVICE_FORBIDDEN : undefined,
        ...outOfSpaceAdvice(reason),
    };
    return new KubeError(details, status, reason, causes);
}

/** A 403 can also come from admission control. It is an authorization failure only if its message names the user. */
function rejectsCredentials(status: number, reason: string): boolean {
    return status === 401 || (status === 403 && /User ".*" cannot /.test(reason));
}

/** A 500 may pass, because the API server returns it while etcd has no leader. */
function kindOf(code: number, reason: string): ApiError["kind"] {
    if (code !== REQUEST_TIMEOUT && code !== TOO_MANY_REQUESTS && code < SERVER_ERROR) return "api-rejected";
    return LASTING_REASON.test(reason) ? "api-broken" : "api-busy";
}

/** Parses a `Status` object. For any other body, the first line is the reason, and failed health checks are the causes. */
function parseStatus(text: string): Pick<KubeError, "reason" | "causes"> {
    const { message, details } = parseJsonObject(text);
    const causes = (objectOrEmpty(details)["causes"] ?? []) as readonly StatusCause[];
    if (typeof message === "string") return { reason: message, causes };
    // Proxies and health checks respond in plain text.
    const failedChecks = text.match(/(?<=^\[-\])\S+(?= failed)/gm) ?? [];
    return { reason: firstLine(text).slice(0, 200), causes: failedChecks.map((reason) => ({ reason })) };
}
