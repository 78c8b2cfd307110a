import assert from "node:assert/strict";
import { basename } from "node:path";
import { describe, it } from "mocha";
import { blocksOf, GUIDES, pages, programsOf } from "./blocks";
import { complaintsAbout } from "./compiler";

describe("README and the guides", () => {
    it("have programs that the compiler accepts", () => {
        const programs = pages().flatMap((page) =>
            programsOf(page).map((text, index) => [`${basename(page, ".md")}-${index + 1}.ts`, text] as const),
        );
        assert.deepEqual(complaintsAbout(new Map(programs)), []);
    });

    it("have at least one each", () => {
        const own = ["README.md", ...GUIDES];
        // A diff is an edit of the program that `convert` prints.
        assert.deepEqual(
            own.filter((page) => programsOf(page).length + blocksOf(page, /^(python|diff)$/).length === 0),
            [],
        );
    });

    it("are checked by a compiler that knows the package", () => {
        const wrong = `import { MkeWorkerNode } from "pulumi-mke"; new MkeWorkerNode("w1", { hosts: "10.0.0.1" });`;
        const [complaint] = complaintsAbout(new Map([["wrong.ts", wrong]]));
        assert.match(complaint ?? "", /wrong\.ts.*hosts/s);
    });
});
