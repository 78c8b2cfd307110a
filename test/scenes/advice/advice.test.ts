import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "mocha";
import { TOPICS } from "../../../provider/basics/topics";
import { CASES } from "./cases";
import { ForkedCases } from "../../world/engine/forked-cases";
import { BOOTSTRAP_CASES } from "../bootstrap/cases";
import { ROLLOUT_CASES } from "../rollout/cases";

describe("the advice of a refusal", () => {
    const cases = new ForkedCases(join(__dirname, "runner.js"));
    after(() => cases.close());

    it("is tested for every topic", () => {
        // Advice that edits a whole program is followed in a scene of its own.
        const edits = [
            "removal/declared-cluster.e2e",
            "removal/listed-hosts.e2e",
            "interrupted/abandoned-joins",
            "replacement/kubernetes-provider.e2e",
            "replacement/undeclared-settings",
        ].map((name) => readFileSync(join(__dirname, `../${name}.test.js`), "utf8"));
        const untested = TOPICS.filter(
            (topic) => ![...CASES, ...BOOTSTRAP_CASES, ...ROLLOUT_CASES].some((one) => one.topic === topic),
        ).filter((topic) => !edits.some((text) => text.includes(`#${topic}`)));
        assert.deepEqual(untested, [], "add a case under test/scenes/advice");
    });

    for (const [index, { topic, title }] of CASES.entries()) {
        it(`reaches the program after ${topic}: ${title} @long`, () => cases.run(index));
    }
});
