// @shards 3
import { join } from "node:path";
import { after, describe, it } from "mocha";
import { ForkedCases } from "../../world/engine/forked-cases";
import { BOOTSTRAP_CASES } from "./cases";

describe("a control plane with bootstrap", function () {
    this.timeout("10m");
    const cases = new ForkedCases(join(__dirname, "runner.js"));
    after(() => cases.close());

    for (const [index, { title }] of BOOTSTRAP_CASES.entries()) it(title, () => cases.run(index));
});
