import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    resolveCredentials,
    KEY_VARIABLE,
    type SshSettings,
    PASSPHRASE_VARIABLE,
} from "../../../provider/adapters/ssh/credentials";
import { InputError } from "../../../provider/basics/errors";
import { newSshKey } from "../../world/support/ssh-key";

const HOST = "10.0.0.1";
const LOGIN: SshSettings = { user: "root", port: 22, dialErrorLimit: 0, perDialTimeout: 15 };
const [KEY, OTHER_KEY] = [newSshKey(), newSshKey()] as const;
const AGENT = "/run/agent";

/** What is given, what the environment holds, and what is tried in that order. */
const CASES: readonly (readonly [Partial<SshSettings>, NodeJS.ProcessEnv, readonly string[]])[] = [
    [{ privateKey: KEY }, {}, ["private key"]],
    [{ privateKey: KEY }, { SSH_AUTH_SOCK: AGENT }, ["private key", "SSH agent"]],
    [{ privateKey: KEY, agentSocketPath: "/a" }, { SSH_AUTH_SOCK: AGENT }, ["private key", "SSH agent"]],
    [{ password: "p" }, { SSH_AUTH_SOCK: AGENT }, ["password", "SSH agent"]],
    [{ password: "p", agentSocketPath: "/a" }, {}, ["SSH agent", "password"]],
    [{}, { SSH_AUTH_SOCK: AGENT }, ["SSH agent"]],
    [{}, { [KEY_VARIABLE]: KEY }, [`key in ${KEY_VARIABLE}`]],
    [
        { privateKey: KEY, password: "p" },
        { [KEY_VARIABLE]: OTHER_KEY, SSH_AUTH_SOCK: AGENT },
        ["private key", `key in ${KEY_VARIABLE}`, "password", "SSH agent"],
    ],
    [{ privateKey: KEY }, { [KEY_VARIABLE]: "", SSH_AUTH_SOCK: "" }, ["private key"]],
];

describe("SSH credentials", () => {
    for (const [given, environment, methodNames] of CASES) {
        const names = [...Object.keys(given), ...Object.keys(environment)].join(", ");
        it(`are tried in this order for ${names}: ${methodNames.join(", ")}`, () => {
            assert.deepEqual(resolveCredentials({ ...LOGIN, ...given }, HOST, environment).methodNames, methodNames);
        });
    }

    it("cause an error that lists all options if none are given", () => {
        assert.throws(
            () => resolveCredentials(LOGIN, HOST, {}),
            /privateKey.*SSH_AUTH_SOCK or PULUMI_MKE_PRIVATE_KEY/s,
        );
    });

    it("cause an error that does not quote the variable if it holds an invalid key", () => {
        const environment = { [KEY_VARIABLE]: "/home/me/.ssh/id_ed25519", [PASSPHRASE_VARIABLE]: "open sesame" };
        assert.throws(
            () => resolveCredentials({ ...LOGIN, privateKey: KEY }, HOST, environment),
            (error: Error) => {
                assert.ok(error instanceof InputError);
                assert.match(error.message, /reading PULUMI_MKE_PRIVATE_KEY on 10\.0\.0\.1/);
                assert.ok(!/id_ed25519|sesame/.test(error.message));
                return true;
            },
        );
    });
});
