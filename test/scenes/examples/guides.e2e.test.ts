import assert from "node:assert/strict";
import { it } from "mocha";
import { blocksOf } from "../../docs/blocks";
import { skipWithout } from "../../world/support/prerequisites";
import { RESOURCES } from "../../world/sim";
import type { Engine } from "../../world/support/engine";
import { describeEngine, resetByHand } from "../e2e/scene";

const DRIFT = "docs/previews.md#drift-in-ci";

/** Blocks of commands of a guide as they stand there, but for what prepares a program's folder. */
function commandsOf(guide: string): string[] {
    return blocksOf(guide, /^console$/).map((block) => block.replace(/^\$ /gm, "").replace(/^npm ci\n/m, ""));
}

function runDriftJob(engine: Engine): Promise<{ status: number; stdout: string }> {
    return engine.shell(commandsOf(DRIFT)[0] ?? "");
}

describeEngine("the commands of the guides", (start) => {
    it("fail a job in which something drifted, and say what; a worker is destroyed by its URN @long", async function () {
        skipWithout(this, "jq");
        const { sim, engine, program } = await start(["w1"]);
        sim.addJoinedNode("w1", "worker");
        const [, beforeUp = ""] = commandsOf(DRIFT);
        await engine.up(program([], ["w1"]));
        const clean = await runDriftJob(engine);
        assert.equal(clean.status, 0, clean.stdout);
        assert.doesNotMatch(clean.stdout, /w1: drift/);

        sim.getHost("w1").stopService();
        for (const night of [1, 2]) {
            const { status, stdout } = await runDriftJob(engine);
            assert.notEqual(status, 0, `night ${night}`);
            assert.match(stdout, /w1: drift: k0sworker is not running$/m);
        }
        await engine.refresh();
        assert.equal((await engine.shell(beforeUp)).status, 0);
        sim.getHost("w1").files.removeTree("/var/lib/k0s");
        sim.world.runAtomically(() => sim.getHost("w1").units.remove("k0sworker"));
        await engine.refresh();
        assert.equal((await engine.shell(beforeUp)).status, 1);

        const [destroyOne = ""] = commandsOf("docs/changing-nodes.md#destroying");
        const asked = destroyOne.replace(/'urn:.*'/, `'${await engine.urnOf("w1")}' --yes`);
        assert.notEqual(asked, destroyOne);
        assert.equal((await engine.shell(asked)).status, 0);
        assert.deepEqual(await engine.outputsOf("w1"), {});
    });

    it("fail the drift job every night for drift that `up` only reports, and for a deleted node @long", async () => {
        const { sim, engine, program } = await start(["w1"]);
        sim.addJoinedNode("w1", "worker");
        const { files } = sim.getHost("w1");
        files.write("/etc/motd", "hello");
        const declared = program([], ["w1"], { files: { "/etc/motd": { content: "hello" } } });
        const assertFailsEachNight = async (output: RegExp): Promise<void> => {
            for (const night of [1, 2]) {
                const { status, stdout } = await runDriftJob(engine);
                assert.notEqual(status, 0, `night ${night}`);
                assert.match(stdout, output);
            }
        };
        await engine.up(declared);
        files.write("/etc/motd", "goodbye");
        await assertFailsEachNight(/warning: w1: not repaired by up: file \/etc\/motd differs/m);
        resetByHand({ sim }, "w1");
        sim.world.runAtomically(() => sim.cluster.store.delete(RESOURCES.nodes, "w1"));
        await assertFailsEachNight(/w1: drift: the node is gone/);
    });

    it("show which joins failed, and with which errors", async function () {
        skipWithout(this, "jq");
        const { sim, engine, program } = await start(["w1"]);
        sim.getHost("w1").failingScripts.set("install-service", "no space left on device");
        await assert.rejects(engine.up(program([], ["w1"])), /no space left on device/);
        const block =
            commandsOf("docs/changing-nodes.md#after-a-failed-join").find((one) => one.includes("initErrors")) ?? "";
        // The other command reads the journal of a machine that is there.
        const { status, stdout } = await engine.shell(block.replace(/^ssh .*$/m, ""));
        assert.equal(status, 0);
        const shown = JSON.parse(stdout) as { readonly urn: string; readonly initErrors: readonly string[] };
        assert.equal(shown.urn, await engine.urnOf("w1"));
        assert.match(shown.initErrors.join(), /no space left on device/);
    });
});
