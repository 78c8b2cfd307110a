import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { describe, it } from "mocha";
import ts from "typescript";
import { root } from "../world/support/root";

/** The packages that a declaration file imports, directly or through the package's other declaration files. */
function packagesBehind(file: string, seen = new Set<string>()): string[] {
    if (seen.has(file)) return [];
    seen.add(file);
    return ts.preProcessFile(readFileSync(file, "utf8")).importedFiles.flatMap(({ fileName }) => {
        if (!fileName.startsWith(".")) return [fileName];
        const path = resolve(dirname(file), fileName);
        return packagesBehind(ts.sys.fileExists(`${path}.d.ts`) ? `${path}.d.ts` : join(path, "index.d.ts"), seen);
    });
}

describe("the public types", () => {
    it("import no package but Pulumi, so that they compile without skipLibCheck", () => {
        assert.deepEqual([...new Set(packagesBehind(join(root, "dist/sdk/index.d.ts")))], ["@pulumi/pulumi"]);
    });
});
