import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isOutage } from "../../../provider/decide/settings/cluster-checks";

const TWO = ["w1", "w2"];
const CASES = [
    ["a stalled rollout is no outage", "pending", ["DaemonSet/kube-proxy"], TWO, false],
    ["one silent Node and its failed lookup are no outage", "failing", ["Node/w1", "DNS/w1"], TWO, false],
    ["the only Node's silence is an outage", "failing", ["Node/w1"], ["w1"], true],
    ["two silent Nodes are an outage", "failing", ["Node/w1", "Node/w2"], TWO, true],
    ["a failed lookup on a living Node is an outage", "failing", ["Node/w1", "DNS/w2"], TWO, true],
] as const;

describe("isOutage", () => {
    for (const [title, status, checks, nodeNames, expected] of CASES)
        it(title, () => {
            const harm = Object.fromEntries(checks.map((check) => [check, { status }]));
            assert.equal(isOutage(harm, nodeNames), expected);
        });
});
