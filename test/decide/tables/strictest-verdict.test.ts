import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { VERDICTS } from "../../../provider/decide/tables/verdicts";
import { lookUpMatrixCell } from "../../../provider/decide/tables/matrix";
import { selectStrictestVerdict } from "../../../provider/decide/tables/strictest-verdict";

const SCENARIOS = [0, 1, 2, 3, 4, 6, 7, 10] as const;
const OPERATIONS = ["add", "remove"] as const;

describe("the strictest verdict", () => {
    it("is selected exactly from the verdicts that fail every operation in every scenario", () => {
        for (const verdict of VERDICTS) {
            const alwaysFails = SCENARIOS.every((scenario) =>
                OPERATIONS.every(
                    (operation) => lookUpMatrixCell(scenario, verdict, "controller", operation).action.kind === "fail",
                ),
            );
            assert.equal(selectStrictestVerdict(["VerdictHealthy", verdict]), alwaysFails ? verdict : undefined);
        }
    });

    it("does not depend on the order of the verdicts", () => {
        for (const one of VERDICTS)
            for (const other of VERDICTS)
                assert.equal(selectStrictestVerdict([one, other]), selectStrictestVerdict([other, one]));
    });
});
