import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { logInto } from "../../provider/basics/log";
import { TestCluster } from "../world/support/test-cluster";
import { setLogLevel } from "../world/support/environment";
import { newRun } from "../world/support/provider";

describe("creating a resource for a node that is marked with the same owner", () => {
    const WARNING = /warning: taking over .*\n.*\n.*same name on another backend/;
    let world: TestCluster;

    beforeEach(async () => (world = await TestCluster.start(["w1"])));
    afterEach(() => world.close());

    async function warningsOfCreate(adopt: string): Promise<string> {
        let output = "";
        const restoreLevel = setLogLevel("quiet");
        logInto({ write: (text) => (output += text) });
        try {
            assert.equal((await world.create("w1", { adopt })).outs["status"], "ready");
        } finally {
            logInto(undefined);
            restoreLevel();
        }
        return output;
    }

    it("warns if the stack does not know the node's token", async () => {
        assert.doesNotMatch(await warningsOfCreate("unmarked"), WARNING);
        newRun();
        assert.match(await warningsOfCreate("never"), WARNING);
    });

    it("does not warn about the resource that it replaces", async () => {
        const { id, outs } = await world.create("w1");
        newRun();
        await TestCluster.providerFor("w1").diff(id, outs, await world.checkedInputs("w1"));
        assert.doesNotMatch(await warningsOfCreate("never"), WARNING);
    });
});
