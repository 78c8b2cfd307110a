import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { temporaryFolder } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";
import { TestAgent } from "../../world/support/ssh-agent";
import { fidoKey } from "../../world/support/ssh-key";
import { describeWithBothClients } from "../../world/support/ssh-clients";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

const HOST = "127.0.0.1";
/** In the words of `ssh-keygen`. */
const TYPES = {
    ed25519: ["ed25519", "256"],
    ecdsa256: ["ecdsa", "256"],
    ecdsa384: ["ecdsa", "384"],
    ecdsa521: ["ecdsa", "521"],
    rsa: ["rsa", "2048"],
} as const;
const FORMATS = { OpenSSH: "RFC4716", PEM: "PEM", "PKCS#8": "PKCS8" };

type KeyType = keyof typeof TYPES;

describeWithBothClients("a key that a real sshd knows", (client) => {
    const folder = temporaryFolder("mke-keys");
    const file = (name: string): string => join(folder.path, name);
    let sshd: TestSshd;
    let stop = (): void => undefined;

    function make(name: string, type: KeyType = "ed25519", format = FORMATS.OpenSSH): string {
        const [kind, bits] = TYPES[type];
        execFileSync("ssh-keygen", ["-q", "-t", kind, "-b", bits, "-m", format, "-N", "", "-f", file(name)]);
        return readFileSync(file(name), "utf8");
    }

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES, "ssh-agent");
        // sshd reads them as the user who logs in.
        chmodSync(folder.path, 0o755);
        make("ca");
        sshd = await TestSshd.start({
            client,
            config: [
                `AuthorizedKeysFile ${file("known")}`,
                `TrustedUserCAKeys ${file("ca.pub")}`,
                // OpenSSH 9.2 advertises SHA-512 even if it rejects it, and `ssh` then tries nothing else.
                `PubkeyAcceptedAlgorithms ssh-ed25519*,ecdsa-sha2-*,rsa-sha2-${client.openSsh ? "512" : "256"}`,
            ],
        });
        stop = () => sshd.stop();
    });
    after(() => {
        stop();
        folder.remove();
    });

    const know = (...names: readonly string[]): void =>
        writeFileSync(file("known"), names.map((name) => readFileSync(file(`${name}.pub`), "utf8")).join(""));

    async function logIn(way: { readonly privateKey: string } | { readonly agentSocketPath: string }): Promise<string> {
        const pool = new SshPool();
        const { privateKey: _, ...login } = sshd.connection({ dialErrorLimit: 0 });
        try {
            return await pool.endpoint(HOST, { ...login, ...way }).hostKeyFingerprint(soon());
        } finally {
            pool.closeAll();
        }
    }

    async function withAgent<T>(keys: readonly string[], action: (agent: TestAgent) => Promise<T>): Promise<T> {
        const agent = await TestAgent.start(...keys);
        try {
            return await action(agent);
        } finally {
            agent.stop();
        }
    }

    it("authenticates with each key type, directly and through an agent", async () => {
        for (const type of Object.keys(TYPES) as KeyType[]) {
            const privateKey = make(type, type);
            know(type);
            await logIn({ privateKey });
            await withAgent([privateKey], ({ socket }) => logIn({ agentSocketPath: socket }));
        }
    });

    it("authenticates with each key type in each format @long", async () => {
        for (const [format, name] of Object.entries(FORMATS)) {
            for (const type of Object.keys(TYPES) as KeyType[]) {
                const privateKey = make(`${type}-${name}`, type, name);
                know(`${type}-${name}`);
                await assert.doesNotReject(logIn({ privateKey }), `${type} in ${format}`);
            }
        }
    });

    it("authenticates as a PuTTY version 2 RSA key, also encrypted", async function () {
        skipWithout(this, "puttygen");
        make("putty", "rsa", FORMATS.PEM);
        know("putty");
        writeFileSync(file("phrase"), "open sesame");
        for (const [phrase, privateKeyPassword] of [["/dev/null"], [file("phrase"), "open sesame"]] as const) {
            const options = [
                "-O",
                "private",
                "--ppk-param",
                "version=2",
                "--new-passphrase",
                phrase,
                "-o",
                file("ppk"),
            ];
            execFileSync("puttygen", [file("putty"), ...options]);
            const privateKey = readFileSync(file("ppk"), "utf8");
            await logIn({ privateKey, ...(privateKeyPassword !== undefined && { privateKeyPassword }) });
        }
    });

    if (client.openSsh === undefined)
        it("is found in an agent next to a certificate and a FIDO key, for which the error names the local ssh", async () => {
            make("certified");
            execFileSync("ssh-keygen", ["-q", "-s", file("ca"), "-I", "me", "-n", "root", file("certified.pub")]);
            const plain = make("plain");
            know("plain");
            await withAgent([fidoKey()], async (agent) => {
                const env = { ...process.env, SSH_AUTH_SOCK: agent.socket };
                execFileSync("ssh-add", ["-q", file("certified")], { env, stdio: "pipe" });
                assert.match(execFileSync("ssh-add", ["-l"], { env, encoding: "utf8" }), /ED25519-SK[^]*ED25519-CERT/);
                await assert.rejects(
                    logIn({ agentSocketPath: agent.socket }),
                    /authentication failed for user root \(tried: SSH agent\)\n.*certificate in the SSH agent was not used\n[^]*\nFIDO keys in an agent need .*\n {4}openSsh: \{ client: true \}\n/,
                );
                agent.add(plain);
                await logIn({ agentSocketPath: agent.socket });
            });
        });
});
