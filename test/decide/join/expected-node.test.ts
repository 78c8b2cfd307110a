import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type ExpectedNode, isExpectedNode } from "../../../provider/decide/identity/identity";
import { blankHost, CLUSTER_ID, controllerHost, OWNER, TOKEN } from "../build";

describe("the proof that a host is another node", () => {
    const host = controllerHost("c3");
    const cases: readonly (readonly [string, ExpectedNode, boolean])[] = [
        ["accepts the stored token of a renamed resource", { token: TOKEN, owner: "renamed" }, true],
        ["accepts the owner if no token is known", { owner: OWNER, clusterId: CLUSTER_ID }, true],
        ["rejects another token", { token: "other" }, false],
        ["rejects another owner", { owner: "other" }, false],
        ["rejects another cluster", { token: TOKEN, clusterId: "other" }, false],
        ["rejects another machine", { token: TOKEN, machineId: "other" }, false],
        ["rejects another etcd peer", { token: TOKEN, peerAddress: "192.0.2.1" }, false],
    ];
    for (const [title, expected, result] of cases)
        it(title, () => assert.equal(isExpectedNode(host, expected), result));

    it("accepts a blank host only if no node is expected", () => {
        assert.equal(isExpectedNode(blankHost("c3"), {}), true);
        assert.equal(isExpectedNode(blankHost("c3"), { owner: OWNER }), false);
    });
});
