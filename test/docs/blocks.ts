import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../world/support/root";

/** What a person reads who wants to do something. */
export function pages(): readonly string[] {
    const inFolder = (folder: string): string[] =>
        readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
            .filter((name) => name.endsWith(".md") && !name.includes("node_modules"))
            .map((name) => `${folder}/${name}`)
            .sort();
    return [
        "README.md",
        ".github/CONTRIBUTING.md",
        "docs/backups.md",
        ...inFolder("docs/guides"),
        ...inFolder("examples"),
    ];
}

/** Of a page, blocks of that language, as they are printed. */
export function blocksOf(page: string, language: RegExp): readonly string[] {
    const text = readFileSync(join(root, page), "utf8");
    const blocks = [...text.matchAll(/^```(?<language>\w+)\n(?<content>.*?)^```$/gms)];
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
