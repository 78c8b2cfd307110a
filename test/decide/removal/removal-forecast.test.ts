import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isDrainFatal, severityOf } from "../../../provider/decide/preview/live-preview";
import { refuse } from "../../../provider/decide/plans/refusal";
import { type Facts, isHostSilent } from "../../../provider/decide/tasks/facts";

describe("the forecast of a dropped node's removal", () => {
    const dropped = { earlierSteps: [], runsLast: true, isTentative: true };
    const certain = { ...dropped, hasCertainLosses: true };

    it("fails over a loss only if the loss is certain", () => {
        const levels = [dropped, certain].map((context) => severityOf(refuse("data", [], "workloads"), context).level);
        assert.deepEqual(levels, ["warning", "error"]);
    });

    it("fails over a budget only if the budget is final and the losses are certain", () => {
        const contexts = [certain, { ...dropped, areBudgetsFinal: true }, { ...certain, areBudgetsFinal: true }];
        assert.deepEqual(
            contexts.map((context) => isDrainFatal({ isPermanent: true }, true, context)),
            [false, false, true],
        );
    });

    it("does not call a host silent that has another key or rejects the login", () => {
        const hosts = [{}, { hasHostKeyMismatch: true }, { loginRejected: true }] as unknown as Facts[];
        assert.deepEqual(hosts.map(isHostSilent), [true, false, false]);
    });
});
