import assert from "node:assert/strict";
import { it } from "mocha";
import { programsOf } from "../../docs/blocks";
import { assertTranscript } from "../../docs/transcripts";
import { asProgram } from "../../world/support/guide-program";
import { describeEngine } from "../e2e/scene";

const BALANCER = "10.77.0.1";

// slow/clouds.test.ts checks the transcript of a new AMI.
describeEngine("the README's program for an existing cluster", (start) => {
    it("prints the README's transcripts for a wiped controller and a deleted controller", async () => {
        const config = { spec: { api: { externalAddress: BALANCER } } };
        const { sim, engine } = await start(["c2", "c3"], { isBlank: true });
        sim.addLoadBalancer(BALANCER, ["c1", "c2", "c3"]);
        sim.bootstrapController("c1", config);
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker", config);
        sim.addHost("w1", { address: "10.77.0.21" });
        const [printed = ""] = programsOf("README.md");
        // Simulated machines are reachable only through the simulation's bastion.
        const source = printed.replace("openSsh: true", () => `...${JSON.stringify(sim.connectionArgs("c1"))}`);
        assert.notEqual(source, printed);
        await engine.up(asProgram(source, {}));

        engine.output.length = 0;
        sim.getHost("c2").replaceWithBlankMachine({ keepsHostKey: true });
        await engine.refresh();
        await engine.up(asProgram(source, {}));
        assertTranscript("pulumi refresh", engine.output.splice(0));

        await engine.up(asProgram(source.replace(/, c3: "[^"]+"/, ""), {}));
        assertTranscript("ERASED", engine.output);
        assert.deepEqual(sim.cluster.etcd.voters.map(({ name }) => name).sort(), ["c1", "c2"]);
    });
});
