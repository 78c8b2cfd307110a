import assert from "node:assert/strict";
import { constants } from "node:buffer";
import { describe, it } from "mocha";
import { describeExportFailure, MAX_STATE_MIB } from "../../../provider/adapters/local/stack-state";
import { parseStackExport } from "../../../provider/model/program/stack-state";

describe("reading a stack's state", () => {
    it("finds pending deletes and pending creates, and no other pending operation", () => {
        const deployment = {
            resources: [{ urn: "new" }, { urn: "old", delete: true }],
            pending_operations: [
                { type: "creating", resource: { urn: "killed", inputs: { host: "10.0.0.4" } } },
                { type: "updating", resource: { urn: "new" } },
            ],
        };
        const state = parseStackExport(JSON.stringify({ version: 3, deployment }));
        assert.ok("resources" in state);
        assert.deepEqual(
            state.resources.map(({ isPendingDelete }) => isPendingDelete),
            [false, true],
        );
        assert.deepEqual(
            state.pendingCreates.map(({ urn, inputs }) => [urn, inputs]),
            [["killed", { host: "10.0.0.4" }]],
        );
    });

    it("tells a new stack from output that is no state", () => {
        assert.deepEqual(parseStackExport('{"deployment":{}}'), { resources: [], pendingCreates: [] });
        assert.ok("unreadable" in parseStackExport("Usage: pulumi"));
    });

    it("gives up on a state before it outgrows the longest string", () => {
        assert.ok(MAX_STATE_MIB * 2 ** 20 < constants.MAX_STRING_LENGTH);
        assert.equal(describeExportFailure({ code: "ERR_CHILD_PROCESS_STDIO_MAXBUFFER" }), "it is larger than 500 MiB");
    });

    it("gives the reason of a failure, without the backend's URL", () => {
        const failure = (fields: object): string => describeExportFailure(Object.assign(new Error("failed"), fields));
        assert.match(failure({ code: "ENOENT" }), /not on PATH/);
        assert.match(failure({ killed: true }), /within 30 s/);
        assert.equal(
            failure({ code: 255, stderr: "warning: old\nerror: cannot open postgres://admin:hunter2@db/state now\n" }),
            "`pulumi stack export` failed: cannot open postgres://… now",
        );
    });
});
