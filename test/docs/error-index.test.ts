import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "mocha";
import ts from "typescript";
import { readSection } from "../../cli/runbook";
import { TOPICS } from "../../provider/basics/topics";
import { classifyCell } from "../../provider/decide/plans/plan-common";
import type { Verdict } from "../../provider/decide/tables/verdicts";
import { root } from "../world/support/root";

/** A string or template of the provider, with `…` for each substitution. */
interface Literal {
    readonly text: string;
    readonly file: ts.SourceFile;
    /** The top-level statement that contains it. */
    readonly statement: ts.Statement;
}

const ROWS = [...readSection("Index by error text").matchAll(/^\| `(.+)` +\|(.+)$/gm)].map(
    ([, text = "", links = ""]) => ({ text, topics: TOPICS.filter((topic) => links.includes(`(#${topic})`)) }),
);

describe("the runbook's index by error text", function () {
    this.timeout("2m");

    it("leads to every section", () => {
        assert.deepEqual([...new Set(ROWS.flatMap(({ topics }) => topics))].sort(), [...TOPICS].sort());
    });

    it("quotes messages of the provider, each with the section that its error links to", () => {
        const literals = readLiterals();
        const wrong = ROWS.filter(({ text, topics }) => {
            // A refusal of the node matrix quotes its verdict, which also selects the section.
            if (text.startsWith("Verdict"))
                return (
                    topics.join() !== classifyCell({ scenario: 4, verdict: text as Verdict, operation: "add" }).topic
                );
            const found = literals.filter((literal) => literal.text.includes(text));
            const linked = found.flatMap((literal) => topicsNear(literal, literals));
            return found.length === 0 || topics.some((topic) => !linked.includes(topic));
        });
        assert.deepEqual(wrong, []);
    });
});

/** The topics that the literal's statement names, or else its file, or else the files that import it. */
function topicsNear({ file, statement }: Literal, literals: readonly Literal[]): string[] {
    const named = literals.filter(({ text }) => TOPICS.some((topic) => topic === text));
    const scopes = [
        named.filter((topic) => topic.statement === statement),
        named.filter((topic) => topic.file === file),
        named.filter((topic) => imports(topic.file, file)),
    ];
    return scopes.find((scope) => scope.length > 0)?.map(({ text }) => text) ?? [];
}

function imports({ statements, fileName }: ts.SourceFile, imported: ts.SourceFile): boolean {
    return statements
        .filter(ts.isImportDeclaration)
        .map(({ moduleSpecifier }) => moduleSpecifier)
        .filter(ts.isStringLiteral)
        .some(({ text }) => join(dirname(fileName), `${text}.ts`) === imported.fileName);
}

function readLiterals(): Literal[] {
    const folder = join(root, "provider");
    const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
    return names.flatMap((name) => {
        const file = ts.createSourceFile(name, readFileSync(join(folder, name), "utf8"), ts.ScriptTarget.Latest);
        return file.statements.flatMap((statement) => textsIn(statement).map((text) => ({ text, file, statement })));
    });
}

function textsIn(node: ts.Node): string[] {
    if (ts.isStringLiteralLike(node)) return [node.text];
    const texts = ts.isTemplateExpression(node)
        ? [[node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join("…")]
        : [];
    node.forEachChild((child) => void texts.push(...textsIn(child)));
    return texts;
}
