import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../world/support/root";

/** The pages of the manual that walk through tasks. Each of their programs is complete and declares nodes. */
export const GUIDES: readonly string[] = [
    "getting-started",
    "changing-nodes",
    "previews",
    "workloads",
    "clusters",
    "settings",
    "upgrades",
    "security",
    "networking",
    "backups",
    "mke",
].map((name) => `docs/${name}.md`);

/** What a person reads who wants to do something. */
export function pages(): readonly string[] {
    const inFolder = (folder: string): string[] =>
        readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
            .filter((name) => name.endsWith(".md") && !name.includes("node_modules"))
            .map((name) => `${folder}/${name}`)
            .sort();
    return ["README.md", ".github/CONTRIBUTING.md", ...GUIDES, ...inFolder("examples")];
}

/** The headings of a page, each with its anchor and its offset in the text. A comment in a code block is no heading. */
export function headingsIn(
    text: string,
): { readonly anchor: string; readonly level: number; readonly start: number }[] {
    return [...text.matchAll(/^```[^]*?^```$|^(#+) (.*)$/gm)].flatMap(({ 1: marks, 2: title = "", index }) => {
        const anchor = title
            .toLowerCase()
            .replace(/[^\p{L}\p{N} _-]/gu, "")
            .replaceAll(" ", "-");
        return marks === undefined ? [] : { anchor, level: marks.length, start: index };
    });
}

/** The text of a page. For `page#anchor`, only that section with its subsections. */
export function readPage(page: string): string {
    const [path = "", anchor] = page.split("#");
    const text = readFileSync(join(root, path), "utf8");
    if (anchor === undefined) return text;
    const headings = headingsIn(text);
    const first = headings.find((heading) => heading.anchor === anchor) ?? assert.fail(`${page} does not exist`);
    const next = headings.find(({ level, start }) => start > first.start && level <= first.level);
    return text.slice(first.start, next?.start);
}

/** Of a page or section, blocks of that language, as they are printed. */
export function blocksOf(page: string, language: RegExp): readonly string[] {
    const blocks = [...readPage(page).matchAll(/^```(?<language>\w+)\n(?<content>.*?)^```$/gms)];
    return blocks.flatMap(({ groups }) =>
        language.test(groups?.["language"] ?? "") ? [groups?.["content"] ?? ""] : [],
    );
}

/** Programs in TypeScript. An excerpt is compared with its example instead. */
export function programsOf(page: string): readonly string[] {
    return typescriptOf(page).filter((block) => !isUnitTest(block) && !block.startsWith("// From examples/"));
}

/** Tests of such programs. */
export function unitTestsOf(page: string): readonly string[] {
    return typescriptOf(page).filter(isUnitTest);
}

/** Commands after a `$`, with the lines that go on with them, without comments. */
export function commandsOf(page: string): readonly string[] {
    return blocksOf(page, /^console$/).flatMap((block) => {
        const [, ...commands] = block.replace(/^#.*\n/gm, "").split(/^\$ /m);
        return commands.map((command) => command.replace(/\s+# .*$/gm, "").trim());
    });
}

function typescriptOf(page: string): readonly string[] {
    return blocksOf(page, /^(ts|typescript)$/);
}

function isUnitTest(block: string): boolean {
    return block.includes("setMocks(");
}
