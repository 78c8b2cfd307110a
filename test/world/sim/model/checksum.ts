/** The checksum that simulated hosts report for files. */
import { createHash } from "node:crypto";

export function sha256Hex(content: string | Buffer): string {
    return createHash("sha256").update(content).digest("hex");
}
