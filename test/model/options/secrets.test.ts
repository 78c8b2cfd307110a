import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { NodeInputs } from "../../../provider/model/inputs";
import { redactSecrets } from "../../../provider/model/options/secrets";
import { checkedInputs } from "../../world/support/node-builders";

describe("the words of others", () => {
    const inputs = checkedInputs({
        connection: { user: "admin", password: "login-word", proxy: { host: "10.0.0.9", password: "login-word-2" } },
        environment: { HTTP_PROXY: "http://u:p@10.0.0.1:3128", DEBUG: "1" },
        registry: { username: "reader", password: "registry-word" },
    }) as unknown as NodeInputs;

    const cases: readonly [said: string, shown: string][] = [
        ["dial http://u:p@10.0.0.1:3128: refused", "dial …: refused"],
        ["login-word login-word-2 registry-word", "… … …"],
        ["admin at 10.0.0.9 did 1 thing as reader", "admin at 10.0.0.9 did 1 thing as reader"],
    ];
    for (const [said, shown] of cases) {
        it(`are shown as "${shown}"`, () => {
            assert.equal(redactSecrets(said, inputs), shown);
        });
    }

    it("do not show a single line of a key either", () => {
        const connection = { ...inputs.connection, privateKey: "-----BEGIN KEY-----\nb64b64b64\n-----END KEY-----\n" };
        assert.equal(redactSecrets("grep: b64b64b64", { ...inputs, connection }), "grep: …");
    });
});
