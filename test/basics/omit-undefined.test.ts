import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { omitUndefined } from "../../provider/basics/omit-undefined";

describe("properties that may be undefined", () => {
    const text: string | undefined = ["given"][0];
    const none: string | undefined = [][0];

    it("are omitted only if they are undefined", () => {
        const kept = { text: "", zero: 0, no: false, none: null, list: [] };
        assert.deepEqual(omitUndefined({ ...kept, gone: undefined }), kept);
        assert.deepEqual(Object.keys(omitUndefined({ none, text })), ["text"]);
    });

    it("become optional in the type, while required properties stay required", () => {
        const exact: { name: string; text?: string; none?: string } = omitUndefined({ name: "c1", text, none });
        assert.deepEqual(exact, { name: "c1", text: "given" });
        // @ts-expect-error: it may be absent.
        const always: { text: string } = omitUndefined({ text });
        assert.equal(always.text, "given");
    });
});
