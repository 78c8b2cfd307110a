import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { classifyEtcdError, parseGrpcFailure, isMemberNotFound } from "../../../provider/adapters/etcd/errors";
import { ApiError, ConnectionError, isFailure } from "../../../provider/basics/errors";

const failed = (message: string) => classifyEtcdError("10.0.0.1", "removing member 2a", new Error(message));

describe("errors of etcd", () => {
    it("find code and text in etcd3's message", () => {
        assert.deepEqual(
            parseGrpcFailure(new Error("GRPCUnavailableError: 14 UNAVAILABLE: etcdserver: unhealthy cluster")),
            {
                code: 14,
                text: "etcdserver: unhealthy cluster",
            },
        );
    });

    for (const [text, retryable] of [
        ["14 UNAVAILABLE: etcdserver: unhealthy cluster", true],
        ["14 UNAVAILABLE: etcdserver: leader changed", true],
        ["14 UNAVAILABLE: etcdserver: no leader", true],
        ["14 UNAVAILABLE: etcdserver: request timed out", true],
        ["9 FAILED_PRECONDITION: etcdserver: re-configuration failed due to not enough started members", false],
        ["14 UNAVAILABLE: etcdserver: rpc not supported for learner", false],
        ["9 FAILED_PRECONDITION: etcdserver: not leader", false],
        ["8 RESOURCE_EXHAUSTED: etcdserver: mvcc: database space exceeded", false],
    ] as const) {
        it(`${text} is ${retryable ? "" : "not "}worth another try`, () => {
            const error = failed(text);
            assert.ok(error instanceof ApiError);
            assert.equal(error.kind, retryable ? "api-busy" : "api-rejected");
        });
    }

    it("recognise a member that was already removed", () => {
        assert.equal(isMemberNotFound(new Error("GRPCNotFoundError: 5 NOT_FOUND: etcdserver: member not found")), true);
        assert.equal(isMemberNotFound(new Error("14 UNAVAILABLE: etcdserver: unhealthy cluster")), false);
    });

    it("are connection errors if etcd did not respond", () => {
        const error = failed("14 UNAVAILABLE: No connection established. Last error: connect ECONNREFUSED");
        assert.ok(isFailure(error, "no-response"));
        assert.ok(failed("4 DEADLINE_EXCEEDED: Deadline exceeded after 10s") instanceof ConnectionError);
    });

    it("suggest checking the clock if a certificate is outside its validity period", () => {
        const error = failed("14 UNAVAILABLE: No connection established. Last error: certificate has expired");
        assert.match(error.message, /has expired\nCompare the clock of this machine/);
    });

    it("prefer the tunnel's error", () => {
        const reason = new ConnectionError({ stage: "connecting", what: "host key differs", kind: "host-key" });
        assert.equal(classifyEtcdError("h", "status", new Error("14 UNAVAILABLE: read ECONNRESET"), reason), reason);
    });

    it("name the call and the host, with advice for lost quorum", () => {
        assert.match(
            failed("9 FAILED_PRECONDITION: etcdserver: re-configuration failed due to not enough started members")
                .message,
            /^asking etcd on 10.0.0.1: removing member 2a: etcdserver: re-configuration.*\nToo few other members are running/,
        );
    });
});
