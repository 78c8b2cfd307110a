import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline } from "../../../provider/basics/deadline";
import { ManifestContents } from "../../../provider/stages/manifests/manifest-contents";
import type { HostManifests } from "../../../provider/stages/manifests/read-manifests";

describe("the contents of surveyed manifests", () => {
    const deadline = () => Deadline.afterSeconds(60, "timeouts.files");

    it("stay available after their file is deleted", async () => {
        const file = [Buffer.from("kind: Namespace")];
        const target = { readFile: async () => file.pop() ?? assert.fail("it is deleted") };
        const host = { host: { target }, files: { "s/a.yaml": { sha256: "abc" } } } as unknown as HostManifests;
        const contents = new ManifestContents([host], deadline());
        await contents.read("abc");
        assert.equal(String(await contents.read("abc")), "kind: Namespace");
    });

    it("are never empty for an unknown checksum", async () => {
        await assert.rejects(
            new ManifestContents([], deadline()).read("abc"),
            /no controller and no input has .*"abc"/,
        );
    });
});
