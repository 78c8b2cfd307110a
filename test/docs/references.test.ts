import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";

/** `safety.md 8`, `observed.md 2`, `docs/runbook.md`, `architecture.md, "drift"`: a page, a numbered section, words on it. */
const REFERENCE = /(?<page>[\w./-]*\w\.md)(?:,? (?<section>\d+)\b|, "(?<words>[^"]+)")?/g;
/** Pages in the documentation of others, whom the comment names. */
const OF_OTHERS: Readonly<Record<string, readonly string[]>> = {
    "k0s, docs/": [
        "docs/selinux.md",
        "docs/runtime.md",
        "dynamic-configuration.md",
        "feature-gates.md",
        "configuration.md",
        "system-monitoring.md",
        "k0s-multi-node.md",
        "single-stack-ipv6.md",
    ],
    "the specification of age": ["age.md"],
};
/** Tests of documents: they write pages of their own. */
const WRITTEN_BY_TESTS = ["test/docs/", "test/scenes/package/"];

interface Reference {
    readonly file: string;
    readonly text: string;
    readonly page: string;
    readonly section: string | undefined;
    readonly words: string | undefined;
}

const FILES = ["provider", "sdk", "test", "examples", "build"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
        .map((name) => `${folder}/${name.replaceAll("\\", "/")}`)
        .filter((name) => /\.(ts|sh|mjs|cjs|js)$/.test(name) && !name.includes("node_modules"))
        .filter((name) => !WRITTEN_BY_TESTS.some((place) => name.startsWith(place))),
);
const REFERENCES: readonly Reference[] = FILES.flatMap((file) =>
    [...readFileSync(join(root, file), "utf8").matchAll(REFERENCE)].map(({ 0: text, groups = {} }) => ({
        file,
        text,
        page: groups["page"] ?? "",
        section: groups["section"],
        words: groups["words"],
    })),
);

describe("what the code refers to", () => {
    it("is in this repository, page and section", () => {
        assert.ok(REFERENCES.length > 100, `${REFERENCES.length} references`);
        assert.deepEqual(
            REFERENCES.filter((one) => !isOfOthers(one) && !exists(one)).map(({ file, text }) => `${file}: ${text}`),
            [],
        );
    });

    it("is named by a title where it is a document of others", () => {
        const numbered = FILES.filter((file) => /\bspec\/\d/.test(readFileSync(join(root, file), "utf8")));
        assert.deepEqual(numbered, []);
    });
});

function isOfOthers({ page }: Reference): boolean {
    return Object.values(OF_OTHERS).flat().includes(page);
}

function exists({ file, page, section, words }: Reference): boolean {
    const beside = join(file, "..", page);
    const path = [`docs/${page}`, `docs/development/${page}`, page, beside]
        .map((name) => join(root, name))
        .find((one) => existsSync(one));
    if (path === undefined) return false;
    const text = readFileSync(path, "utf8");
    if (section !== undefined && !new RegExp(`^#+ ${section}\\. `, "m").test(text)) return false;
    return words === undefined || text.toLowerCase().includes(words.toLowerCase());
}
