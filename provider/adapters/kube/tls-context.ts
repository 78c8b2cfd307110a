import { createHash } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import type { KubeCredentials } from "./credentials";
import { trustedCa } from "./trusted-ca";

/** Keyed by a digest of the credentials. A context is garbage-collected once no connection uses it. */
const contexts = new Map<string, WeakRef<SecureContext>>();

/** Cached, because creating a TLS context costs as much as many requests. */
export function contextOf({ ca, cert, key }: KubeCredentials): SecureContext {
    const digest = createHash("sha256")
        .update(JSON.stringify([ca, cert, key]))
        .digest("hex");
    const cached = contexts.get(digest)?.deref();
    if (cached !== undefined) return cached;
    const context = createSecureContext({ ca: trustedCa(ca), cert, key });
    contexts.set(digest, new WeakRef(context));
    return context;
}
