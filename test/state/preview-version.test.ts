import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { controller } from "../world/support/provider";

const [OLD, MKE_41] = ["v1.31.9+k0s.0", "v1.32.3+k0s.0"];
const BASE = { host: "10.0.0.13", cluster: { controllers: ["10.0.0.11"] }, owner: "test/c3" };
const REFUSED = { name: "RefusedError", topic: "version-mismatch" };

async function failures(olds: RawObject, more: RawObject): Promise<string[]> {
    return (await controller.check(olds, { ...BASE, ...more })).failures.map(({ property }) => property);
}

async function replaces(k0sVersion: string, more: RawObject): Promise<string[]> {
    const { inputs } = await controller.check({}, { ...BASE, triggers: [0] });
    const state = { ...inputs, nodeName: "c3", status: "ready", drift: [], k0sVersion };
    return (await controller.diff("id", state, (await controller.check(inputs, { ...BASE, ...more })).inputs)).replaces;
}

describe("k0s versions in a preview", () => {
    it("rejects an unsupported k0s.version only for a node that cannot be adopted", async () => {
        const k0s = { version: OLD };
        assert.deepEqual(await failures({}, { k0s, adopt: "never" }), ["k0s.version"]);
        assert.deepEqual(await failures({}, { k0s }), []);
        assert.deepEqual(await failures({}, { k0s: { version: MKE_41 }, adopt: "never" }), []);
        assert.deepEqual(await failures({}, { k0s, adopt: "required" }), []);
        assert.deepEqual(await failures({ ...BASE, k0s }, { k0s, adopt: "never" }), []);
    });

    it("refuses a replacement whose successor could not be installed", async () => {
        await assert.rejects(replaces(OLD, { triggers: [1] }), REFUSED);
        await assert.rejects(replaces(OLD, { host: UNKNOWN }), REFUSED);
        await assert.rejects(replaces(MKE_41, { triggers: [1], k0s: { version: OLD } }), REFUSED);
        await assert.rejects(replaces(MKE_41, { triggers: [1], k0s: { version: "v1.33.1+k0s.0" } }), REFUSED);
    });

    it("allows updates of old nodes, and replacements with a supported or unknown version", async () => {
        assert.deepEqual(await replaces(OLD, { labels: { a: "b" } }), []);
        assert.deepEqual(await replaces(MKE_41, { triggers: [1] }), ["triggers"]);
        assert.deepEqual(await replaces(OLD, { triggers: [1], k0s: { version: UNKNOWN } }), ["triggers"]);
    });
});
