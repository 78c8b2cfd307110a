import assert from "node:assert/strict";
import { secret } from "@pulumi/pulumi";
import { it } from "mocha";
import { driftOf } from "../../../provider/model/drift";
import { describeDrift } from "../../../provider/model/drift-sentences";
import { isRestart } from "../../world/support/upgrade";
import { describeEngine } from "../e2e/scene";

describeEngine("a failed update", (start) => {
    it("stays in drift without exposing a secret that the program has dropped @long", async () => {
        const { sim, engine, program } = await start(["w1"]);
        const good = program([], ["w1"], {
            environment: { PASSWORD: "planted-secret" },
            hooks: { afterRemove: [secret("echo planted-secret")] },
        });
        await engine.up(good);
        sim.onEvent((event) => {
            const w1 = sim.getHost("w1");
            if (isRestart(event)) w1.hostName = w1.hostName === "w1" ? "other" : "w1";
        });
        const bad = program([], ["w1"], { restartTriggers: ["2027"], timeouts: { ready: 3 } });
        await assert.rejects(engine.up(bad), /waiting for kubelet/);
        sim.onEvent(undefined);
        assert.deepEqual((await engine.outputsOf("w1")).drift, [describeDrift(driftOf("update-failed"))]);
        await engine.refresh();
        assert.doesNotMatch(await engine.stateFiles(), /planted-secret/);

        assert.deepEqual((await engine.up(good)).changes, { same: 1, update: 1 });
        assert.deepEqual((await engine.outputsOf("w1")).drift, []);
        assert.doesNotMatch(await engine.stateFiles(), /planted-secret/);
    });
});
