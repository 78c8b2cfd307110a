/**
 * Decides how a request is repeated after a transient error. A write may have been applied although it failed, so it is
 * sent again only if the server compares a precondition, or if a read shows that its result is missing.
 */
import { isDeepStrictEqual } from "node:util";
import { Deadline } from "../../basics/deadline";
import { isFailure, type MkeError } from "../../basics/errors";
import { retrying } from "../../basics/retry";
import { objectOrEmpty, parseJsonObject, type RawObject } from "../../model/raw-object";
import { KubeError, NOT_FOUND, TOO_MANY_REQUESTS } from "./errors";
import type { HttpRequest, HttpResponse } from "./transport";

/** Milliseconds. The lock that was checked before a write cannot expire sooner, even if no renewal succeeds. */
const WRITE_LIMIT = 30_000;
/** A failed health check is a finding about the server, so nothing waits for it to pass. */
const HEALTH_CHECK = /^\/readyz/;
/** The status of an eviction or of a test write is its result. */
const NEVER_REPEATED = /\/eviction$|[?&]dryRun=/;

/** Throws for an unsuccessful status. */
type Send = (request: HttpRequest) => Promise<HttpResponse>;

/** `waits`: see `RetryOptions`. */
export function sendWithRetries(send: Send, request: HttpRequest, waits: boolean): Promise<HttpResponse> {
    const { method, path } = request;
    if (NEVER_REPEATED.test(path)) return send(request);
    if (method === "GET") return retrying(() => send(request), { waits: waits && !HEALTH_CHECK.test(path) });
    let evidence: WriteEvidence | undefined;
    const mayRepeat = (error: MkeError): boolean => {
        if (evidence !== undefined || wasNotProcessed(error)) return true;
        evidence = evidenceOf(request);
        return evidence !== undefined;
    };
    const attempt = async (): Promise<HttpResponse> => (await findResult(send, evidence)) ?? send(request);
    return retrying(attempt, { waits, mayRepeat, deadline: Deadline.after(WRITE_LIMIT) });
}

function wasNotProcessed(error: MkeError): boolean {
    return error instanceof KubeError ? error.code === TOO_MANY_REQUESTS : isFailure(error, "port-closed");
}

/** How to tell whether a write was applied. With a `precondition`, the server does that. */
type WriteEvidence = "precondition" | { readonly path: string; readonly isApplied: (object: RawObject) => boolean };

/** Undefined if there is no way to tell, as for a JSON patch or a generated name. */
function evidenceOf({ method, path: pathWithQuery, headers = {}, body = "" }: HttpRequest): WriteEvidence | undefined {
    const [path = ""] = pathWithQuery.split("?");
    const content = parseJsonObject(body);
    const { resourceVersion, ...metadata } = objectOrEmpty(content["metadata"]);
    const hasContent = (object: RawObject): boolean => contains(object, { ...content, metadata });
    if (method === "DELETE")
        return Object.keys(objectOrEmpty(content["preconditions"])).length > 0 ? "precondition" : undefined;
    if (method === "POST" && typeof metadata["name"] === "string")
        return { path: `${path}/${encodeURIComponent(metadata["name"])}`, isApplied: hasContent };
    if (method === "PATCH" && Object.values(headers).includes("application/merge-patch+json"))
        return { path, isApplied: hasContent };
    // A replacement also removes fields, which `contains` cannot see.
    if (method === "PUT" && resourceVersion !== undefined)
        return {
            path,
            isApplied: (object) =>
                hasContent(object) &&
                isDeepStrictEqual(object["spec"], content["spec"]) &&
                contains(metadata, ownMetadataOf(object)),
        };
    return undefined;
}

function ownMetadataOf(object: RawObject): RawObject {
    const { labels = null, annotations = null } = objectOrEmpty(object["metadata"]);
    return { labels, annotations };
}

/** The object, if the write has been applied. The response to a write has the same content. */
async function findResult(send: Send, evidence: WriteEvidence | undefined): Promise<HttpResponse | undefined> {
    if (typeof evidence !== "object") return undefined;
    try {
        const response = await send({ method: "GET", path: evidence.path });
        return evidence.isApplied(parseJsonObject(response.text)) ? response : undefined;
    } catch (error) {
        if (error instanceof KubeError && error.code === NOT_FOUND) return undefined;
        throw error;
    }
}

/** True if `expected`, as a merge patch, would leave `actual` unchanged. */
function contains(actual: unknown, expected: unknown): boolean {
    if (expected === null) return actual === undefined || actual === null;
    if (typeof expected !== "object" || Array.isArray(expected)) return isDeepStrictEqual(actual, expected);
    return Object.entries(expected).every(([key, value]) => contains(objectOrEmpty(actual)[key], value));
}
