import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { FailureLog } from "../../provider/run/failures";
import { Program } from "../../provider/run/program";

describe("the failures of a run", () => {
    it("block a controller's join for another's failure, even if it has failed first itself", () => {
        const failures = new FailureLog(new Program());
        const fail = (name: string): void =>
            failures.add({ role: "controller", owner: name }, "blue", { blocks: "joins", name });
        fail("c4");
        assert.equal(failures.findBlockingNode("blue", "joins", "c4"), undefined);
        fail("c5");
        assert.equal(failures.findBlockingNode("blue", "joins", "c4"), "c5");
        assert.equal(failures.findBlockingNode("green", "joins", "c4"), undefined);
    });
});
