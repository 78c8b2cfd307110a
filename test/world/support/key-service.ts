/**
 * Stands in for Vault's transit engine as a stack's secrets provider, because deriving a key from a passphrase costs
 * every CLI command a second of CPU time. Pulumi sends it only the stack's data key, which it returns unencrypted.
 * Pulumi still encrypts each secret with that key.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

export interface KeyService {
    readonly secretsProvider: string;
    readonly envVars: Readonly<Record<string, string>>;
}

let started: Promise<KeyService> | undefined;

/** Returns the service of this process, starting it on first use. The server does not keep the process alive. */
export function keyService(): Promise<KeyService> {
    return (started ??= start());
}

async function start(): Promise<KeyService> {
    const server = createServer((request, response) => {
        json(request).then(
            (body) => {
                const { plaintext, ciphertext } = body as Record<string, string>;
                response.end(JSON.stringify({ data: { ciphertext: plaintext, plaintext: ciphertext } }));
            },
            () => response.destroy(),
        );
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    const { port } = server.address() as AddressInfo;
    return {
        secretsProvider: "hashivault://test",
        envVars: { VAULT_SERVER_URL: `http://127.0.0.1:${port}`, VAULT_SERVER_TOKEN: "test" },
    };
}
