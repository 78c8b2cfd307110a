import { createHash } from "node:crypto";

export function sha256Hex(data: string | Buffer): string {
    return createHash("sha256").update(data).digest("hex");
}

/** Hashes any text to a string that is valid in a Kubernetes name. */
export function shortHash(text: string): string {
    return sha256Hex(text).slice(0, 16);
}
