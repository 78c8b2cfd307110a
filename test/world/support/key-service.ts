/**
 * Stands in for Vault's transit engine as a stack's secrets provider, because deriving a key from a passphrase costs
 * every CLI command a second of CPU time. Pulumi sends only the stack's data key, which this service returns
 * unencrypted. Pulumi still encrypts each secret with that key.
 */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { listenOnLoopback } from "./server-process";

let started: ReturnType<typeof start> | undefined;

/** Returns the service of this process, starting it on first use. The server does not keep the process alive. */
export function keyService() {
    return (started ??= start());
}

async function start() {
    const server = createServer((request, response) => {
        json(request).then(
            (body) => {
                const { plaintext, ciphertext } = body as Record<string, string>;
                response.end(JSON.stringify({ data: { ciphertext: plaintext, plaintext: ciphertext } }));
            },
            () => response.destroy(),
        );
    });
    const port = await listenOnLoopback(server.unref());
    return {
        secretsProvider: "hashivault://test",
        envVars: { VAULT_SERVER_URL: `http://127.0.0.1:${port}`, VAULT_SERVER_TOKEN: "test" },
    };
}
