import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { formatOwner, parseOwner } from "../../../provider/model/program/owner";

describe("an owner", () => {
    const stack = "acme/infra/prod";
    const cases = [
        ["acme/infra/prod/w1", { stack, parents: "", name: "w1" }],
        ["acme/infra/prod/rack/w1", { stack, parents: "", name: "rack/w1" }],
        ["acme/infra/prod/acme:index:Pool::w1", { stack, parents: "acme:index:Pool", name: "w1" }],
        [
            "acme/infra/prod/aws:ec2/instance:Instance$acme:index:Pool::rack/w1",
            { stack, parents: "aws:ec2/instance:Instance$acme:index:Pool", name: "rack/w1" },
        ],
    ] as const;

    for (const [owner, parts] of cases) {
        it(`is written and read back: ${owner}`, () => {
            assert.deepEqual(parseOwner(owner), parts);
            assert.equal(formatOwner(parts), owner);
        });
    }
});
