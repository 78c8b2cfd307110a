import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import type { ClusterReport } from "../../sdk";
import { root } from "../world/support/root";
import { programsOf, unitTestsOf } from "./blocks";
import { complaintsAbout } from "./compiler";

const PAGE = "docs/functions.md";

/** The compiler asks for each field. */
const FIELDS: Readonly<Record<keyof ClusterReport, true>> = {
    ...{ id: true, caFingerprint: true, seenThrough: true, versions: true, members: true, ghosts: true, nodes: true },
    ...{ locks: true, operations: true, problems: true, canLoseController: true },
};

describe("docs/functions.md", () => {
    it("has programs that the compiler accepts", () => {
        const programs = [...programsOf(PAGE), ...unitTestsOf(PAGE)];
        assert.equal(programs.length, 2);
        assert.deepEqual(complaintsAbout(new Map(programs.map((text, i) => [`functions-${i}.ts`, text]))), []);
    });

    it("describes each field of the answer", () => {
        const text = readFileSync(join(root, PAGE), "utf8");
        const rows = text.slice(text.indexOf("## `getCluster`")).match(/^\| `.*?\|/gm) ?? [];
        const described = rows.flatMap((row) => [...row.matchAll(/`(\w+)`/g)].map(([, name]) => name));
        assert.deepEqual(described.sort(), Object.keys(FIELDS).sort());
    });
});
