import { gunzipSync } from "node:zlib";

/** Far larger than any kubeconfig. Without a limit, a small token could decompress to more than fits in memory. */
const MAX_KUBECONFIG_BYTES = 1024 * 1024;

/**
 * Returns the ID that is needed to invalidate a join token. A join token is a gzipped, base64-encoded kubeconfig (k0s
 * 1.30 – 1.36) that contains a bootstrap token, `<id>.<secret>`. Error messages never include the token.
 */
export function parseJoinTokenId(token: string): string {
    const id = /^\s*token:\s*["']?([a-z0-9]{6})\.[a-z0-9]{16}["']?\s*$/m.exec(decodeToken(token))?.[1];
    if (id === undefined) throw new Error("the join token contains no bootstrap token");
    return id;
}

/** The URL that a token's holder joins through. */
export function parseJoinTokenServer(token: string): string | undefined {
    return /^\s*server:\s*["']?([^\s"']+)/m.exec(decodeToken(token))?.[1];
}

function decodeToken(token: string): string {
    try {
        return gunzipSync(Buffer.from(token, "base64"), { maxOutputLength: MAX_KUBECONFIG_BYTES }).toString();
    } catch {
        throw new Error("the output of k0s is not a join token");
    }
}
