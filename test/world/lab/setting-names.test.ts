import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { findSettingRow } from "../../../provider/model/settings/table";

const binary = process.env["K0S_BINARY"];

if (binary !== undefined) {
    describe("the table of k0s's settings", function () {
        this.timeout("1m");
        const k0s = (...args: string[]): string => execFileSync(binary, args, { encoding: "utf8" });
        const withoutRow = (names: string[]): string[] => names.filter((name) => findSettingRow(name) === undefined);

        it("has a row for every field of the ClusterConfig schema", async () => {
            interface Schema {
                properties?: Record<string, Schema>;
            }
            const namesIn = ({ properties }: Schema, name: string): string[] =>
                properties
                    ? Object.entries(properties).flatMap(([key, schema]) => namesIn(schema, `${name}.${key}`))
                    : [name];
            // `k0s config create` omits the fields without a default, but the binary contains the whole CRD.
            const content = await readFile(binary);
            const start = content.indexOf("  name: clusterconfigs.k0s.k0sproject.io\n");
            const manifest = content.toString(
                "utf8",
                content.indexOf("spec:", start),
                content.indexOf("    served: true", start),
            );
            const { spec } = parse(manifest) as { spec: { versions: { schema: { openAPIV3Schema: Schema } }[] } };
            const names = namesIn(spec.versions[0]?.schema.openAPIV3Schema.properties?.["spec"] ?? {}, "spec");
            assert.ok(names.includes("spec.api.externalAddress"));
            assert.deepEqual(withoutRow(names), []);
        });

        it("has a row for every flag of a controller and a worker", () => {
            const help = k0s("controller", "--help") + k0s("worker", "--help");
            const names = [...help.matchAll(/^ +(?:-\w, )?(--[\w-]+)/gm)].map(([, name = ""]) => name);
            assert.ok(names.includes("--no-taints"));
            assert.deepEqual(withoutRow(names.filter((name) => name !== "--help")), []);
        });
    });
}
