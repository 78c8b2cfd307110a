import assert from "node:assert/strict";
import { mock } from "node:test";
import { afterEach, beforeEach, describe, it } from "mocha";
import * as engineArguments from "../../provider/adapters/local/engine-arguments";
import { captureLog, TestCluster } from "../world/support/test-cluster";
import { setLogLevel } from "../world/support/environment";

describe("the log of a removal at the normal level", function () {
    this.timeout("2m");
    let world: TestCluster;
    // Without the CLI's command line, a removal cannot rule out a `--target`.
    beforeEach(() => void mock.method(engineArguments, "readEngineArguments", () => ["up"]));
    afterEach(() => {
        mock.restoreAll();
        return world.close();
    });

    const teardown = ["stopping k0s", "deleting the Node", "k0s recommends rebooting", "resetting"];
    for (const [name, milestones, summary] of [
        ["w1", ["draining", ...teardown], []],
        [
            "c3",
            ["pre-operation backup", "draining", "leaving etcd", ...teardown, "post-operation backup"],
            ["c3: cluster,", "  erased in this run"],
        ],
    ] as const) {
        it(`lists only the milestones (${name})`, async () => {
            world = await TestCluster.start(["c2", name]);
            const { id, outs } = await world.create(name);
            const lines = await captureLog(async () => {
                const restore = setLogLevel("normal");
                await TestCluster.providerFor(name).delete(id, outs).finally(restore);
            });
            // Progress lines depend on the speed of the machine.
            const results = lines.filter((line) => line !== "" && !/ s so far/.test(line));
            assert.deepEqual(
                results.map((line) => line.replace(/ (…|after|[\d.]+) .*|: [\d.]+$/, "")),
                [...[...milestones, "deleted"].map((text) => `${name}: ${text}`), ...summary],
            );
        });
    }
});
