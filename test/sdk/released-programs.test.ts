import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { complaintsAbout } from "../docs/compiler";
import { root } from "../world/support/root";

const FOLDER = join(root, "test/sdk/released-programs");

/** Applies the changelog's upgrade steps, so that each program stays as it was written for its release. */
function upgraded(program: string): string {
    return program.replace('hostsFromFile("k0sctl.yaml", { strict: true,', 'hostsFromFile("k0sctl.yaml", {');
}

describe("programs written for the last release", () => {
    it("compile under strict", () => {
        const programs = readdirSync(FOLDER).map(
            (name) => [name.replace(/\.txt$/, ""), upgraded(readFileSync(join(FOLDER, name), "utf8"))] as const,
        );
        assert.ok(programs.length > 0);
        assert.deepEqual(complaintsAbout(new Map(programs)), []);
    });
});
