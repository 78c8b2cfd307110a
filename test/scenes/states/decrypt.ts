import { createDecipheriv, pbkdf2Sync } from "node:crypto";
import type { Deployment } from "@pulumi/pulumi/automation";
import { type RawObject, objectOrEmpty, stringify } from "../../../provider/model/raw-object";
import { PASSPHRASE } from "../../world/support/engine-backend";

/** The parameters of Pulumi's passphrase secrets provider: PBKDF2 with SHA-256, and AES-256-GCM. */
const [ITERATIONS, KEY_BYTES, TAG_BYTES] = [1_000_000, 32, 16];

/** The state as `pulumi stack export --show-secrets` prints it. */
export function decrypted(state: Deployment): Deployment {
    const { salt } = objectOrEmpty(objectOrEmpty(objectOrEmpty(state.deployment)["secrets_providers"])["state"]);
    const key = pbkdf2Sync(PASSPHRASE, partsOf(salt)[0], ITERATIONS, KEY_BYTES, "sha256");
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
