import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { root } from "../world/support/root";
import { blocksOf } from "./blocks";
import { complaintsAbout } from "./compiler";

const FOLDER = join(root, "examples");
const EXAMPLES = readdirSync(FOLDER, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? [entry.name] : [],
);
/** Those that are programs in TypeScript. */
const PROJECTS = EXAMPLES.filter((name) => existsSync(join(FOLDER, name, "index.ts")));

const textOf = (name: string, file: string): string => readFileSync(join(FOLDER, name, file), "utf8");

describe("examples", () => {
    it("are listed on their page", () => {
        const page = readFileSync(join(FOLDER, "README.md"), "utf8");
        assert.deepEqual(
            EXAMPLES.filter((name) => !page.includes(`](${name})`)),
            [],
        );
    });

    it("have programs that the compiler accepts", () => {
        assert.ok(PROJECTS.length >= 8);
        const programs = PROJECTS.map((name) => [`examples/${name}/index.ts`, textOf(name, "index.ts")] as const);
        assert.deepEqual(complaintsAbout(new Map(programs)), []);
    });

    it("have the same hooks for k0s and for MKE", () => {
        const hooksOf = (name: string): unknown => textOf(name, "balancer.ts").split("\n};\n")[0];
        assert.equal(hooksOf("ec2-mke"), hooksOf("ec2"));
    });

    it("have the same network and balancer with components, plain resources and autoscaling", () => {
        for (const name of ["ec2-autoscaling", "ec2-nodes"])
            for (const file of ["balancer.ts", "network.ts"]) assert.equal(textOf(name, file), textOf("ec2", file));
    });

    it("are what the Python guide shows", () => {
        assert.deepEqual(blocksOf("docs/clusters.md#python-and-other-languages", /^python$/), [
            textOf("python", "__main__.py"),
        ]);
    });

    it("are what the EC2 guide shows", () => {
        const compact = (text: string): string => text.replace(/^\/\/ From .*|[\s,]/g, "");
        const excerpts = blocksOf("docs/changing-nodes.md", /^ts$/);
        for (const [index, name] of ["ec2-nodes", "ec2"].entries()) {
            const excerpt = excerpts[index] ?? assert.fail(`it does not show ${name}`);
            assert.ok(compact(textOf(name, "index.ts")).includes(compact(excerpt)), name);
        }
    });

    // The quick start's project is the repository itself.
    for (const name of PROJECTS.filter((name) => name !== "quickstart")) {
        it(`are whole projects, with every package that they import (${name})`, () => {
            const project = parse(textOf(name, "Pulumi.yaml")) as { name: string; runtime: string };
            const manifest = JSON.parse(textOf(name, "package.json")) as { dependencies: Record<string, string> };
            assert.deepEqual([project.name, project.runtime], [name, "nodejs"]);
            const imported = [...textOf(name, "index.ts").matchAll(/ from "(?<from>[^".][^"]*)";$/gm)];
            const needed = new Set(["@pulumi/pulumi", ...imported.map(({ groups }) => groups?.["from"] ?? "")]);
            // Installed from a tarball or git: a dependency by name would install whatever the npm registry has under that name.
            assert.ok(needed.delete("pulumi-mke"));
            assert.deepEqual(Object.keys(manifest.dependencies), [...needed].sort());
        });
    }
});
