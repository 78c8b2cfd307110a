import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";

const PAGES = ["docs", ".github", "examples", "test/world/lab"]
    .flatMap((folder) =>
        readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
    )
    .concat("README.md", "CHANGELOG.md")
    .filter((name) => name.endsWith(".md"));

describe("links between pages", () => {
    it("lead to a file, and to a heading of it", () => {
        const links = PAGES.flatMap((page) => linksOf(page).map((link) => ({ page, link })));
        assert.ok(links.length > 50, `${links.length} links`);
        assert.deepEqual(
            links.filter(({ page, link }) => !leadsSomewhere(page, link)).map(({ page, link }) => `${page}: ${link}`),
            [],
        );
    });

    it("lead from a page in the package only to files in the package", () => {
        const files = packedFiles();
        const isPacked = (path: string): boolean => files.some((file) => file === path || file.startsWith(`${path}/`));
        const pages = files.filter((file) => file.endsWith(".md"));
        assert.ok(pages.includes("docs/runbook.md"));
        const broken = pages.flatMap((page) =>
            linksOf(page)
                .map((link) => link.replace(/#.*/, ""))
                .filter((path) => path !== "" && !isPacked(join(dirname(page), path)))
                .map((path) => `${page}: ${path}`),
        );
        assert.deepEqual(broken, []);
    });
});

/** The files that package.json selects, and those that npm always adds. `npm pack` itself would rebuild `dist`. */
function packedFiles(): string[] {
    const { files } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { files: string[] };
    const below = (folder: string): string[] =>
        readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
    return [...files, "README.md", "LICENSE", "package.json"].flatMap((entry) =>
        statSync(join(root, entry)).isDirectory() ? below(entry) : [entry],
    );
}

/** Without those to other sites. */
function linksOf(page: string): string[] {
    const text = readFileSync(join(root, page), "utf8").replace(/^```.*?^```$/gms, "");
    return [...text.matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link = ""]) => link);
}

function leadsSomewhere(page: string, link: string): boolean {
    const [path = "", anchor] = link.split("#");
    const target = path === "" ? join(root, page) : join(root, dirname(page), path);
    if (!existsSync(target)) return false;
    return anchor === undefined || headingsOf(target).includes(anchor);
}

/** As the sites that show them name them. */
function headingsOf(file: string): string[] {
    const headings = readFileSync(file, "utf8").matchAll(/^#+ (.*)$/gm);
    return [...headings].map(([, heading = ""]) =>
        heading
            .toLowerCase()
            .replace(/[^\p{L}\p{N} _-]/gu, "")
            .replaceAll(" ", "-"),
    );
}
