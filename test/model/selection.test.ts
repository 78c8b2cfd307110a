import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parsePulumiCommand } from "../../provider/model/pulumi-command";
import { selectsNode } from "../../provider/model/selection";

const OWNER = "acme/infra/prod/mke:index:WorkerPool::db-pool-10.0.0.1";
const POOL = "urn:pulumi:prod::infra::mke:index:WorkerPool::db-pool";
const NODE = "urn:pulumi:prod::infra::mke:index:WorkerPool$pulumi-nodejs:dynamic/mke:WorkerNode::db-pool-10.0.0.1";

describe("the arguments of the Pulumi CLI", () => {
    for (const [command, isSelected, env] of [
        ["destroy --yes --parallel 1 -sstaging -m -t", true],
        [`destroy --target other --target ${NODE}`, true],
        ["destroy --target=other", false],
        ["destroy -yt other", false],
        ["destroy -tother", false],
        ["destroy -t=**::db-pool-*", true],
        ["destroy -t *::db-pool-10.0.0.1", false],
        ["destroy -t **::db-pool-1..0.0.1", false],
        [`destroy -t ${POOL}`, false],
        [`destroy -t ${POOL} --target-dependents`, true],
        [`destroy -t ${POOL} --target-dependents=false`, false],
        ["destroy --exclude bucket", true],
        [`down -x ${POOL}`, false],
        ["up --exclude machine", false],
        ["up --target-replace other", false],
        ["destroy", false, { PULUMI_OPTION_TARGET: "other" }],
    ] as const) {
        it(`${isSelected ? "select" : "do not select"} the node in \`${command}\`${env ? " with a variable" : ""}`, () => {
            assert.equal(selectsNode(parsePulumiCommand(command.split(" "), env ?? {}), "worker", OWNER), isSelected);
        });
    }
});
