import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { inspectionAsText } from "../../cli/text";
import type { HostReport } from "../../provider/inspect/host-report";

const HEALTHY: HostReport = {
    name: "w1",
    host: "10.0.0.21",
    role: "worker",
    state: "as-described",
    owner: { stack: "acme/infra/prod", resource: "w1" },
    scenario: { number: 2, title: "k0s installed" },
    create: { refused: "it has another owner", evidence: [] },
    update: { does: "nothing", steps: [], notes: [] },
    delete: { does: "remove", steps: ["draining"], notes: [] },
};

function report(changes: Partial<HostReport>): string {
    return inspectionAsText({ hosts: [{ ...HEALTHY, ...changes }], clusters: [] });
}

describe("inspect without --steps", () => {
    it("prints only a table row for a healthy node", () => {
        assert.match(report({}), /^NAME .*\nw1 .* in sync +running .*\n\nAdd --steps .*\n$/);
    });

    it("prints the warnings of a node that is in sync, and the refusal or notes of its delete", () => {
        assert.match(report({ warnings: ["db-0 would be stranded"] }), /warning: db-0 would be stranded/);
        assert.match(
            report({ delete: { refused: "no quorum", evidence: ["c2 is down"], topic: "quorum" } }),
            /delete: refused, no quorum \(explain quorum\)\n\n/,
        );
        assert.match(
            report({ delete: { does: "remove", steps: ["draining"], notes: ["db-0 loses its volume"] } }),
            /delete: remove\n +db-0 loses its volume\n\n/,
        );
    });

    it("describes a stopped service as stopped, with the update that starts it", () => {
        const text = report({
            state: "drift",
            scenario: { number: 6, title: "k0s installation corrupted" },
            update: { does: "start", steps: ["starting k0s"], notes: [] },
            delete: { refused: "etcd would lose its quorum", evidence: [] },
        });
        assert.match(text, /^w1: k0s stopped or unresponsive\n.*\n +update: start\n +delete: refused/m);
        assert.doesNotMatch(text, /corrupted/);
    });
});
