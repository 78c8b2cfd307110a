// @shards 11
import { join } from "node:path";
import { after, describe, it } from "mocha";
import { ForkedCases } from "../../world/engine/forked-cases";
import { ROLLOUT_CASES } from "./cases";

describe("a rollout", function () {
    this.timeout("5m");
    const cases = new ForkedCases(join(__dirname, "runner.js"));
    after(() => cases.close());

    for (const [index, { title }] of ROLLOUT_CASES.entries()) it(title, () => cases.run(index));
});
