import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { logInto } from "../../provider/basics/log";
import { World } from "../world/support/interruption";
import { logAt } from "../world/support/log-level";
import { newRun } from "../world/support/provider";

describe("creating a resource for a node that is marked with the same owner", () => {
    const WARNING = /warning: .*same name on another backend/;
    let world: World;

    beforeEach(async () => (world = await World.start(["w1"])));
    afterEach(() => world.close());

    async function warningsOfCreate(adopt: string): Promise<string> {
        let output = "";
        const restoreLevel = logAt("quiet");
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
        await World.kindOf("w1").diff(id, outs, await world.checked("w1"));
        assert.doesNotMatch(await warningsOfCreate("never"), WARNING);
    });
});
