import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

describeWithBothToolsets("the checksum of a file", () => {
    const checksum = (prepare: string) =>
        runInNamespace("sha256", { FILE: "/run/file" }, `printf k0s >/run/file; ${prepare}`, "").stdout.trim();

    it("is the same with a working and with a broken openssl", () => {
        const broken =
            "mkdir /run/broken; printf '#!/bin/sh\\necho usage; exit 1\\n' >/run/broken/openssl; chmod +x /run/broken/openssl; PATH=/run/broken:$PATH";
        const expected = createHash("sha256").update("k0s").digest("hex");
        assert.deepEqual([checksum("true"), checksum(broken)], [expected, expected]);
    });
});
