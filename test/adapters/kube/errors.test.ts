import assert from "node:assert/strict";
import { inspect } from "node:util";
import { describe, it } from "mocha";
import { errorFromResponse } from "../../../provider/adapters/kube/errors";

const request = { method: "GET", path: "/api/v1/nodes?limit=5" } as const;

describe("errors of the Kubernetes API", () => {
    for (const [status, retryable] of [
        [400, false],
        [401, false],
        [403, false],
        [404, false],
        [408, true],
        [409, false],
        [422, false],
        [429, true],
        [500, true],
        [503, true],
        [504, true],
    ] as const) {
        it(`${status} is ${retryable ? "" : "not "}worth another try`, () => {
            const error = errorFromResponse("10.0.0.1", request, { status, text: "" });
            assert.deepEqual([error.kind, error.code], [retryable ? "api-busy" : "api-rejected", status]);
        });
    }

    it("say what was asked, of whom, and the server's reason", () => {
        const text = JSON.stringify({ kind: "Status", message: "etcdserver: leader changed" });
        assert.equal(
            errorFromResponse("10.0.0.1", request, { status: 500, text }).message,
            "calling the Kubernetes API on 10.0.0.1: GET /api/v1/nodes: 500 etcdserver: leader changed",
        );
    });

    it("show one line of an answer that is no JSON", () => {
        const { message } = errorFromResponse("h", request, {
            status: 500,
            text: "[-]etcd failed\nreadyz check failed",
        });
        assert.match(message, /500 \[-\]etcd failed$/);
    });

    it("list the failed checks of a health endpoint as causes", () => {
        const text =
            "[+]ping ok\n[-]kms-providers failed: reason withheld\n[-]poststarthook/rbac failed\nreadyz check failed";
        assert.deepEqual(errorFromResponse("h", request, { status: 500, text }).causes, [
            { reason: "kms-providers" },
            { reason: "poststarthook/rbac" },
        ]);
    });

    it("show nothing else of the answer", () => {
        const text = JSON.stringify({ kind: "Status", message: "no", data: { password: "s3cret" } });
        assert.doesNotMatch(inspect(errorFromResponse("h", request, { status: 500, text })), /s3cret/);
    });
});
