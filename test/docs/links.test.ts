import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";
import { headingsIn } from "./blocks";

const PAGES = ["docs", ".github", "examples", "test/world/lab"]
    .flatMap(below)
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

    it("are unambiguous, because no page of the manual repeats a heading", () => {
        const repeated = PAGES.filter((page) => dirname(page) === "docs").flatMap((page) =>
            anchorsOf(join(root, page))
                .filter((anchor, index, all) => all.indexOf(anchor) < index)
                .map((anchor) => `${page}#${anchor}`),
        );
        assert.deepEqual(repeated, []);
    });

    it("lead from messages and comments to a heading of the manual", () => {
        const source = ["provider", "sdk", "cli"]
            .flatMap(below)
            .filter((name) => name.endsWith(".ts"))
            .map((name) => readFileSync(join(root, name), "utf8"));
        const links = [...source.join("").matchAll(/(?:documentPath\("|docs\/)([\w/-]+\.md)(?:"\)\})?(#[\w-]+)/g)].map(
            ([, page = "", anchor = ""]) => `docs/${page}${anchor}`,
        );
        assert.ok(links.length > 10, `${links.length} links`);
        assert.deepEqual(
            links.filter((link) => !leadsSomewhere("README.md", link)),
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
    return [...files, "README.md", "LICENSE", "package.json"].flatMap((entry) =>
        statSync(join(root, entry)).isDirectory() ? below(entry) : [entry],
    );
}

function below(folder: string): string[] {
    return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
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
    return anchor === undefined || anchorsOf(target).includes(anchor);
}

function anchorsOf(file: string): string[] {
    return headingsIn(readFileSync(file, "utf8")).map(({ anchor }) => anchor);
}
