import { join } from "node:path";
import { after, describe, it } from "mocha";
import { ForkedCases } from "../../world/engine/forked-cases";
import { CONTROL_PLANE_CASES } from "./control-plane-cases";

describe("control plane edits that Pulumi's ordering complicates", () => {
    const cases = new ForkedCases(join(__dirname, "control-plane-runner.js"));
    after(() => cases.close());

    for (const [index, { title }] of CONTROL_PLANE_CASES.entries()) it(`${title} @long`, () => cases.run(index));
});
