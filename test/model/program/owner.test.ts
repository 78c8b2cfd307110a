import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { buildNodeUrn, formatOwner, parseOwner } from "../../../provider/model/program/owner";
import { migrateOwner } from "../../../provider/state/changed-defaults";

describe("an owner", () => {
    const stack = "acme/infra/prod";
    const cases = [
        ["acme/infra/prod/w1", { stack, parents: "", name: "w1" }],
        ["acme/infra/prod/rack/w1", { stack, parents: "", name: "rack/w1" }],
        ["acme/infra/prod/acme:index:Pool::w1", { stack, parents: "acme:index:Pool", name: "w1" }],
        ["acme/infra/prod/2001:db8::2", { stack, parents: "", name: "2001:db8::2" }],
        ["acme/infra/prod/worker-fd00::2-a", { stack, parents: "", name: "worker-fd00::2-a" }],
        ["acme/infra/prod/::1", { stack, parents: "", name: "::1" }],
        ["acme/infra/prod/::rack::w1", { stack, parents: "", name: "rack::w1" }],
        ["acme/infra/prod/Pool::c1", { stack, parents: "Pool", name: "c1" }],
        ["acme/infra/prod/acme:index:Cafe::c1", { stack, parents: "acme:index:Cafe", name: "c1" }],
        ["acme/infra/prod/acme:index:Pool::fd00::2", { stack, parents: "acme:index:Pool", name: "fd00::2" }],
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

    for (const name of ["2001:db8::2", "rack::w1"]) {
        const owner = formatOwner({ stack, parents: "", name });

        it(`gives Pulumi's URN for the name ${name}`, () => {
            const urn = `urn:pulumi:prod::infra::pulumi-nodejs:dynamic/mke:WorkerNode::${name}`;
            assert.equal(buildNodeUrn(owner, "worker"), urn);
        });

        it(`equals the owner that release 0.12.0 stored for the name ${name}`, () => {
            assert.equal(migrateOwner({ owner: `${stack}/${name}`, origin: "joined" }, { owner }), owner);
        });
    }
});
