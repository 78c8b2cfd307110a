import assert from "node:assert/strict";
import { inspect } from "node:util";
import { describe, it } from "mocha";
import { KubeRequester } from "../../../provider/adapters/kube/requester";
import { parseNode } from "../../../provider/adapters/kube/parse";
import { ApiError, ConnectionError, isFailure } from "../../../provider/basics/errors";
import { type FakeResponse, fakeTransport } from "../../world/support/fake-transport";

const NODES = Array.from({ length: 250 }, (_, index) => ({ metadata: { name: `n${index}` } }));

/** As the API server does it: its `continue` says where to go on. */
function page(url: URL, items: readonly unknown[] = NODES): FakeResponse {
    const from = Number(url.searchParams.get("continue") ?? 0);
    const to = from + Number(url.searchParams.get("limit"));
    const next = to < items.length ? { continue: String(to) } : {};
    return { json: { metadata: next, items: items.slice(from, to) } };
}

describe("lists of the Kubernetes API", () => {
    it("are read in pages of 100", async () => {
        const transport = fakeTransport((_request, url) => page(url));
        const nodes = await new KubeRequester(transport).list(({ core }, one) => core.listNode(one));
        assert.deepEqual(
            nodes.map(({ metadata }) => metadata?.name),
            NODES.map(({ metadata }) => metadata.name),
        );
        assert.deepEqual(
            transport.requests.map(({ path }) => path),
            ["limit=100", "continue=100&limit=100", "continue=200&limit=100"].map((query) => `/api/v1/nodes?${query}`),
        );
    });

    it("have 1,500 Nodes in 15 answers, so that a slow link brings each in time", async () => {
        const nodes = Array.from({ length: 1500 }, (_, i) => ({ metadata: { name: `n${i}`, uid: `u${i}` } }));
        const transport = fakeTransport((_request, url) => page(url, nodes));
        const found = await new KubeRequester(transport).listRaw("/api/v1/nodes", parseNode);
        assert.deepEqual([found.length, transport.requests.length], [1500, 15]);
        assert.equal(new Set(found.map(({ name }) => name)).size, 1500);
    });

    it("of custom objects are read in pages too, and are empty where their kind is not installed", async () => {
        const kind = { group: "example.com", version: "v1", plural: "things" };
        const there = fakeTransport((_request, url) => page(url));
        assert.deepEqual(await new KubeRequester(there).listCustom(kind, (one) => one), NODES);
        const missing = fakeTransport(() => ({ status: 404, text: "page not found" }));
        assert.deepEqual(await new KubeRequester(missing).listCustom(kind, (one) => one), []);
    });

    it("are read from the start again where their version is gone before their end, not for ever", async () => {
        let tooLate = 2;
        const transport = fakeTransport((_request, url) =>
            url.searchParams.get("continue") === "200" && (tooLate -= 1) >= 0 ? { status: 410 } : page(url),
        );
        const read = (): Promise<readonly unknown[]> =>
            new KubeRequester(transport).list(({ core }, one) => core.listNode(one));
        assert.equal((await read()).length, 250);
        tooLate = Infinity;
        await assert.rejects(read(), (error: ApiError) => error.code === 410);
    });
});

describe("calls of the Kubernetes API", () => {
    const secretOf = (answer: FakeResponse): Promise<unknown> =>
        new KubeRequester(fakeTransport(() => answer)).request(({ core }) =>
            core.readNamespacedSecret({ namespace: "n", name: "s" }),
        );
    const failureOf = (call: Promise<unknown>): Promise<unknown> =>
        call.then(
            () => assert.fail("it should have failed"),
            (error: unknown) => error,
        );

    it("show nothing of an answer that cannot be read", async () => {
        for (const answer of [{ text: "s3cret" }, { contentType: "application/s3cret", text: "{}" }]) {
            const error = await failureOf(secretOf(answer));
            assert.ok(error instanceof ApiError);
            assert.match(error.message, /on c1: cannot parse the response \(\w+\)$/);
            assert.doesNotMatch(inspect(error), /s3cret/);
        }
    });

    it("show the reason alone of an answer that is an error", async () => {
        const text = JSON.stringify({ message: "not now", data: { password: "s3cret" } });
        const error = await failureOf(secretOf({ status: 503, text }));
        assert.ok(isFailure(error, "api-busy"));
        assert.equal(
            error.message,
            "calling the Kubernetes API on c1: GET /api/v1/namespaces/n/secrets/s: 503 not now",
        );
        assert.doesNotMatch(inspect(error), /s3cret/);
    });

    it("fail with what the transport fails with", async () => {
        const reason = new ConnectionError({ stage: "connecting", what: "the SSH connection broke" });
        const transport = fakeTransport(() => {
            throw reason;
        });
        const call = new KubeRequester(transport).request(({ core }) => core.listNode());
        assert.equal(await failureOf(call), reason);
    });

    it("say of each patch of which kind it is", async () => {
        const transport = fakeTransport(() => ({ json: {} }));
        const calls = new KubeRequester(transport);
        await calls.request(({ core, mergePatch }) => core.patchNode({ name: "n", body: {} }, mergePatch));
        await calls.request(({ core, jsonPatch }) => core.patchNode({ name: "n", body: [] }, jsonPatch));
        assert.deepEqual(
            transport.requests.map(({ headers, body }) => [headers?.["Content-Type"], body]),
            [
                ["application/merge-patch+json", "{}"],
                ["application/json-patch+json", "[]"],
            ],
        );
    });
});
