import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../world/support/root";

interface Manifest {
    readonly dependencies: Readonly<Record<string, string>>;
    readonly scripts: Readonly<Record<string, string>>;
}

interface Locked {
    readonly integrity?: string;
    readonly link?: boolean;
    readonly inBundle?: boolean;
}

const read = (name: string): string => readFileSync(join(root, name), "utf8");
const manifest = JSON.parse(read("package.json")) as Manifest;

describe("docs/security.md", () => {
    it("says of each dependency why it is there", () => {
        const rows = read("docs/development/dependencies.md").match(/^\| `[^`]+`/gm) ?? [];
        assert.deepEqual(rows.map((row) => row.slice(3, -1)).sort(), Object.keys(manifest.dependencies).sort());
    });

    it("names a test for each claim, by words of its title", () => {
        const proofs = [
            ...read("docs/development/security-tests.md").matchAll(/\| "([^"]+)"[^|]*\(`(test\/[^`]+)`\)/g),
        ];
        const missing = proofs.filter(([, title = "", file = ""]) => !read(file).includes(title));
        assert.ok(proofs.length > 10);
        assert.deepEqual(
            missing.map(([row]) => row),
            [],
        );
    });

    it("is right that the package runs nothing when it is installed", () => {
        const atInstallation = ["preinstall", "install", "postinstall"].filter((name) => name in manifest.scripts);
        assert.deepEqual(atInstallation, []);
    });
});

describe("package-lock.json", () => {
    it("has the sum of everything that is installed", () => {
        const { packages } = JSON.parse(read("package-lock.json")) as { packages: Record<string, Locked> };
        const unproven = Object.entries(packages).filter(
            ([path, { integrity, link, inBundle }]) =>
                path !== "" && link !== true && inBundle !== true && !/^sha512-/.test(integrity ?? ""),
        );
        assert.deepEqual(unproven, []);
    });
});
