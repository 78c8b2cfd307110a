import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { logMissingImageBundle } from "../../../provider/stages/files/configuration-notes";
import { buildOperation } from "../../world/support/fake-operation";

describe("the note about an empty images directory", () => {
    const logWith = async (path: string, role: "worker" | "controller" = "worker"): Promise<string> => {
        const config = { spec: { images: { default_pull_policy: "Never" } } };
        const { operation, lines } = buildOperation({
            name: "w1",
            config,
            inputs: { role, files: { [path]: { content: "x", mode: "0644", owner: "root", group: "root" } } },
        });
        await logMissingImageBundle(operation);
        return lines.join("\n");
    };

    it("is not logged for a controller without a kubelet", async () => {
        assert.equal(await logWith("/etc/example", "controller"), "");
    });

    it("is logged only if `files` supplies no bundle", async () => {
        assert.match(await logWith("/var/lib/k0s/images-old/bundle.tar"), /images is empty/);
        assert.equal(await logWith("/var/lib/k0s/images/bundle.tar"), "");
    });
});
