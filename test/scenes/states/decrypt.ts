import { createDecipheriv, pbkdf2Sync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Deployment } from "@pulumi/pulumi/automation";
import { type RawObject, objectAt, objectOrEmpty, stringify } from "../../../provider/model/raw-object";
import { PASSPHRASE } from "../../world/support/engine-backend";
import { FOLDER } from "./recording";

/** The parameters of Pulumi's passphrase secrets provider: PBKDF2 with SHA-256, and AES-256-GCM. */
const [ITERATIONS, KEY_BYTES, TAG_BYTES] = [1_000_000, 32, 16];

/** The key for each recorded salt, because deriving one takes a second. AES-GCM rejects a wrong key. */
const KEYS_FILE = join(FOLDER, "keys.json");
const keys = JSON.parse(readFileSync(KEYS_FILE, "utf8")) as Record<string, string>;

export function storeKeys(states: readonly Deployment[]): void {
    for (const state of states) keyOf(state);
    writeFileSync(KEYS_FILE, `${JSON.stringify(keys, null, 1)}\n`);
}

function keyOf({ deployment }: Deployment): Buffer {
    const [salt] = partsOf(objectAt(deployment, "secrets_providers", "state")["salt"]);
    const derive = (): string => pbkdf2Sync(PASSPHRASE, salt, ITERATIONS, KEY_BYTES, "sha256").toString("hex");
    return Buffer.from((keys[salt.toString("hex")] ??= derive()), "hex");
}

/** The state as `pulumi stack export --show-secrets` prints it. */
export function decrypted(state: Deployment): Deployment {
    const key = keyOf(state);
    const open = (_name: string, value: unknown): unknown => {
        const { ciphertext, ...signature }: RawObject = objectOrEmpty(value);
        return ciphertext === undefined ? value : { ...signature, plaintext: decrypt(key, ciphertext) };
    };
    return JSON.parse(JSON.stringify(state), open) as Deployment;
}

function decrypt(key: Buffer, ciphertext: unknown): string {
    const [nonce, sealed] = partsOf(ciphertext);
    const cipher = createDecipheriv("aes-256-gcm", key, nonce).setAuthTag(sealed.subarray(-TAG_BYTES));
    return Buffer.concat([cipher.update(sealed.subarray(0, -TAG_BYTES)), cipher.final()]).toString();
}

/** The two fields that follow `v1:`. */
function partsOf(text: unknown): [Buffer, Buffer] {
    const [, first = "", second = ""] = stringify(text).split(":");
    return [Buffer.from(first, "base64"), Buffer.from(second, "base64")];
}
