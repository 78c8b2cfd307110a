import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { ClusterReport } from "../../sdk";
import { programsOf, readPage, unitTestsOf } from "./blocks";
import { complaintsAbout } from "./compiler";

const PAGE = "docs/reference.md#functions";

/** The compiler asks for each field. */
const FIELDS: Readonly<Record<keyof ClusterReport, true>> = {
    ...{ id: true, caFingerprint: true, seenThrough: true, versions: true, members: true, ghosts: true, nodes: true },
    ...{ locks: true, operations: true, problems: true, canLoseController: true },
};

describe("docs/reference.md#functions", () => {
    it("has programs that the compiler accepts", () => {
        const programs = [...programsOf(PAGE), ...unitTestsOf(PAGE)];
        assert.equal(programs.length, 2);
        assert.deepEqual(complaintsAbout(new Map(programs.map((text, i) => [`functions-${i}.ts`, text]))), []);
    });

    it("describes each field of the answer", () => {
        const rows = readPage("docs/reference.md#getcluster").match(/^\| `.*?\|/gm) ?? [];
        const described = rows.flatMap((row) => [...row.matchAll(/`(\w+)`/g)].map(([, name]) => name));
        assert.deepEqual(described.sort(), Object.keys(FIELDS).sort());
    });
});
