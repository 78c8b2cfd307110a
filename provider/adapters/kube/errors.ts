import { ApiError, type ErrorDetails } from "../../basics/errors";
import { adviceOnSpace } from "../../basics/etcd-space";
import { firstLine } from "../../basics/text";
import type { HttpRequest, HttpResponse } from "./transport";

const REQUEST_TIMEOUT = 408;
const TOO_MANY_REQUESTS = 429;
const SERVER_ERROR = 500;
const ADVICE_FORBIDDEN =
    "The admin certificate is not accepted: does the CA in pki/ belong to the cluster that is running?";

/** Of a `Status` object. */
export interface Cause {
    readonly reason?: string;
    readonly message?: string;
}

/** An answer that is no success. It shows the server's reason and nothing else of the answer, which may hold secrets. */
export class KubeError extends ApiError {
    constructor(
        details: ErrorDetails,
        override readonly code: number,
        /** In the server's words. */
        readonly reason: string,
        readonly causes: readonly Cause[],
    ) {
        super({ ...details, code, retryable: passes(code) });
    }
}

/** What the server said, as an error. */
export function kubeError(
    host: string,
    { method, path }: Pick<HttpRequest, "method" | "path">,
    { status, text }: Pick<HttpResponse, "status" | "text">,
): KubeError {
    const { reason, causes } = statusIn(text);
    const details = {
        stage: "calling the Kubernetes API",
        host,
        what: `${method} ${path.split("?")[0]}: ${status} ${reason}`.trimEnd(),
        advice: rejectsCredentials(status, reason) ? ADVICE_FORBIDDEN : undefined,
        ...adviceOnSpace(reason),
    };
    return new KubeError(details, status, reason, causes);
}

/** Admission control also responds with 403; only the authorizer names the user. */
function rejectsCredentials(status: number, reason: string): boolean {
    return status === 401 || (status === 403 && /User ".*" cannot /.test(reason));
}

/** 408, 429 and all of 5xx pass by themselves (etcd without a leader answers 500). */
function passes(code: number): boolean {
    return code === REQUEST_TIMEOUT || code === TOO_MANY_REQUESTS || code >= SERVER_ERROR;
}

/** A `Status` object's message and causes; of anything else its first line. */
function statusIn(text: string): Pick<KubeError, "reason" | "causes"> {
    try {
        const { message, details } = JSON.parse(text) as {
            readonly message?: unknown;
            readonly details?: { readonly causes?: readonly Cause[] };
        };
        if (typeof message === "string") return { reason: message, causes: details?.causes ?? [] };
    } catch {
        // not JSON: proxies and health checks answer in plain text
    }
    return { reason: firstLine(text).slice(0, 200), causes: [] };
}
