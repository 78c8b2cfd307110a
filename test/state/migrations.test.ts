import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { textLog, silentLog } from "../../provider/basics/log";
import { RefusedError } from "../../provider/basics/errors";
import { diff } from "../../provider/state/diff";
import {
    assertSupportedSchema,
    hasNewerSchema,
    migrateInputs,
    migrateOutputs,
    type Migration,
    SCHEMA_VERSION,
} from "../../provider/state/migrations";
import type { RawObject } from "../../provider/model/raw-object";
import { checkedInputs, storedOutputs } from "../world/support/node-builders";

/** Two renames, as later versions might make them. */
const RENAMES: readonly Migration[] = [
    ({ address, ...rest }) => (address === undefined ? rest : { ...rest, host: address }),
    ({ tags, ...rest }) => (tags === undefined ? rest : { ...rest, labels: tags }),
];

describe("outputs of an earlier version", () => {
    it("go through every migration since then, and say their new version", () => {
        const first = { address: "10.0.0.1", tags: { a: "b" }, schemaVersion: 1 };
        const today = { host: "10.0.0.1", labels: { a: "b" }, schemaVersion: 3 };
        assert.deepEqual(migrateOutputs(first, RENAMES), today);
        assert.deepEqual(migrateOutputs({ ...first, schemaVersion: 2 }, RENAMES), {
            address: "10.0.0.1",
            labels: { a: "b" },
            schemaVersion: 3,
        });
        assert.deepEqual(migrateOutputs(today, RENAMES), today);
    });

    it("are of the first version where they do not say", () => {
        for (const schemaVersion of [undefined, null, 0, -1, NaN, "2", {}]) {
            assert.deepEqual(migrateOutputs({ address: "a", schemaVersion }, RENAMES), { host: "a", schemaVersion: 3 });
        }
    });

    it("lie beside inputs of that version, which have none of their own", () => {
        assert.deepEqual(migrateInputs({ tags: {} }, RENAMES), { labels: {} });
        assert.deepEqual(migrateInputs({ labels: {} }, RENAMES), { labels: {} });
    });

    it("are no reason to touch a node", () => {
        for (const schemaVersion of [0, 1]) {
            assert.equal(diff({ ...storedOutputs(), schemaVersion }, checkedInputs(), silentLog).changes, false);
        }
        const { schemaVersion: _, ...without } = storedOutputs();
        assert.equal(diff(without, checkedInputs(), silentLog).changes, false);
    });
});

describe("outputs of a later version", () => {
    const later = (more: RawObject = {}): RawObject => ({
        ...storedOutputs(),
        schemaVersion: SCHEMA_VERSION + 1,
        ...more,
    });

    it("are refused, with what to install", () => {
        assert.equal(storedOutputs()["schemaVersion"], SCHEMA_VERSION);
        for (const readable of [storedOutputs(), {}]) assert.doesNotThrow(() => assertSupportedSchema(readable));
        assert.throws(
            () => assertSupportedSchema(later()),
            (error: unknown) => {
                assert.ok(error instanceof RefusedError);
                assert.match(error.message, /later version of pulumi-mke .*\n.*Install at least the version/);
                return true;
            },
        );
        assert.equal(hasNewerSchema(storedOutputs()), false);
    });

    it("stay as they are", () => {
        const outs = { host: "a", schemaVersion: 9 };
        assert.equal(migrateOutputs(outs, RENAMES), outs);
    });

    it("are an update, which refuses, and never a replacement, whose create would not", () => {
        const lines: string[] = [];
        const result = diff(
            later({ host: "moved elsewhere" }),
            checkedInputs(),
            textLog((text) => lines.push(text)),
        );
        assert.deepEqual(result, { changes: true, replaces: [], deleteBeforeReplace: false });
        assert.deepEqual(lines, ["will be updated: its state was written by a later version of pulumi-mke"]);
    });
});
