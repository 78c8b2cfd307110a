import { sha256Hex } from "../../basics/hash";
import type { HostFile } from "../inputs";

/** Hexadecimal SHA-256 of the file's desired content. Undefined if its `source` has not been hashed yet. */
export function desiredSha256({ content, sha256 }: Partial<HostFile> = {}): string | undefined {
    return content === undefined ? sha256 : sha256Hex(content);
}
