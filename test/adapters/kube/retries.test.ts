import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { errorFromResponse } from "../../../provider/adapters/kube/errors";
import { sendWithRetries } from "../../../provider/adapters/kube/retries";
import type { HttpRequest, HttpResponse } from "../../../provider/adapters/kube/transport";
import { inRetryScope, withoutWaiting } from "../../../provider/basics/retry-scope";
import { testRetryScope } from "../../world/support/retry-scope";

/** A status with its reason, or the object of a successful response. */
type Reply = readonly [number, string?] | { readonly metadata?: object; readonly spec?: object };

const NODE = "/api/v1/nodes/w1";
const READ = { method: "GET", path: NODE };
const write = (method: string, content: object, type = "application/json"): HttpRequest => ({
    method,
    path: method === "POST" ? "/api/v1/nodes" : NODE,
    headers: { "Content-Type": type },
    body: JSON.stringify(content),
});
const UNCORDON = write("PATCH", { spec: { unschedulable: null } }, "application/merge-patch+json");
const JSON_PATCH = write("PATCH", [{ op: "add" }], "application/json-patch+json");
const CREATE = write("POST", { metadata: { name: "w1" }, spec: { holder: "a" } });
const REPLACE = write("PUT", { metadata: { resourceVersion: "1", annotations: { a: "1" } }, spec: {} });

/** Returns the methods that reach the server, followed by "failed" if the caller gets an error. */
async function exchange(request: HttpRequest, replies: readonly Reply[], isInPoll = false): Promise<string> {
    const sent: string[] = [];
    const send = (attempt: HttpRequest): Promise<HttpResponse> => {
        const reply = replies[sent.push(attempt.method) - 1] ?? {};
        if (!("length" in reply)) return Promise.resolve({ status: 200, contentType: "", text: JSON.stringify(reply) });
        return Promise.reject(errorFromResponse("c1", attempt, { status: reply[0], text: reply[1] ?? "" }));
    };
    const call = (): Promise<unknown> => sendWithRetries(send, request, true);
    await inRetryScope(testRetryScope(), () => (isInPoll ? withoutWaiting(call) : call())).catch(() =>
        sent.push("failed"),
    );
    return sent.join(" ");
}

const CASES: readonly (readonly [string, HttpRequest, readonly Reply[], string])[] = [
    ["repeats a read until it succeeds", READ, [[500], [429]], "GET GET GET"],
    ["repeats a health check only once", { method: "GET", path: "/readyz/etcd" }, [[500], [500]], "GET GET failed"],
    ["does not repeat a rejected read", READ, [[403]], "GET failed"],
    ["does not wait for a broken webhook", UNCORDON, [[500, "failed calling webhook"]], "PATCH failed"],
    ["does not wait for a broken aggregated API", READ, [[503, "service unavailable"]], "GET failed"],
    ["repeats a throttled write without a read", JSON_PATCH, [[429]], "PATCH PATCH"],
    ["does not repeat a write whose result cannot be recognised", JSON_PATCH, [[500]], "PATCH failed"],
    ["accepts a patch that was applied", UNCORDON, [[500], { spec: {} }], "PATCH GET"],
    ["repeats a patch that was not", UNCORDON, [[500], { spec: { unschedulable: true } }], "PATCH GET PATCH"],
    [
        "accepts an object that it has created",
        CREATE,
        [[500], { metadata: { name: "w1" }, spec: { holder: "a" } }],
        "POST GET",
    ],
    ["creates an object that is missing", CREATE, [[500], [404]], "POST GET POST"],
    [
        "does not take another client's object for its own",
        CREATE,
        [[500], { metadata: { name: "w1" }, spec: { holder: "b" } }, [409]],
        "POST GET POST failed",
    ],
    [
        "accepts a replacement that was applied",
        REPLACE,
        [[500], { metadata: { resourceVersion: "2", annotations: { a: "1" } }, spec: {} }],
        "PUT GET",
    ],
    [
        "repeats a replacement that has yet to remove a field",
        REPLACE,
        [[500], { metadata: { annotations: { a: "1", b: "2" } }, spec: {} }],
        "PUT GET PUT",
    ],
    [
        "repeats a delete with a precondition",
        write("DELETE", { preconditions: { uid: "1" } }),
        [[500]],
        "DELETE DELETE",
    ],
    ["does not repeat a delete without one", write("DELETE", {}), [[500]], "DELETE failed"],
    ["leaves a blocked eviction to the drain", { method: "POST", path: "/pods/a/eviction" }, [[429]], "POST failed"],
];

describe("a Kubernetes request after an error", () => {
    for (const [title, request, replies, expected] of CASES)
        it(title, async () => assert.equal(await exchange(request, replies), expected));

    it("shows an outage to a poll", async () =>
        assert.equal(await exchange(READ, [[500], [500]], true), "GET GET failed"));
});
