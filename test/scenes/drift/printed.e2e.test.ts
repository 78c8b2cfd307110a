import assert from "node:assert/strict";
import { it } from "mocha";
import { installK0sBinary } from "../../world/sim/model/k0s-binary";
import { describeEngine } from "../e2e/scene";

const REPORTED = /warning: w1: not repaired by up: the k0s binary \S+ is v1\.36\.4/;

describeEngine("drift in the output of Pulumi's CLI", (start) => {
    it("fails every refresh, but causes an update only if `up` repairs it @long", async () => {
        const { sim, engine, program } = await start(["w1", "w2", "w3"]);
        for (const name of ["w1", "w2", "w3"]) sim.addJoinedNode(name, "worker");
        const declared = program([], ["w1", "w2", "w3"]);
        const assertRefreshFails = async (flags: string, ...lines: RegExp[]): Promise<void> => {
            const { status, stdout } = await engine.shell(`pulumi refresh ${flags} --expect-no-changes 2>&1`);
            assert.notEqual(status, 0, stdout);
            for (const line of [...lines, /no changes were expected/]) assert.match(stdout, line);
        };
        await engine.up(declared);
        installK0sBinary(sim.getHost("w1").files, "v1.36.4+k0s.0");
        (sim.getHost("w2").units.installed ?? assert.fail()).enabled = false;
        sim.getHost("w3").stopService();
        await assertRefreshFails(
            "--preview-only",
            REPORTED,
            /w2: drift: k0sworker is not enabled/,
            /w3: drift: k0sworker is not running/,
        );
        assert.deepEqual((await engine.up(declared, { refresh: true })).changes, { same: 2, update: 2 });
        await assertRefreshFails("--yes --skip-preview", REPORTED);
        await assertRefreshFails("--preview-only", REPORTED);
        assert.deepEqual(await engine.preview(declared, { expectNoChanges: true }), { same: 4 });
    });
});
