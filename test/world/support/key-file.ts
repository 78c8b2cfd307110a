/** Every secret of `keyFileWith` begins with this, so that a test can detect a leak. */
export const SECRET_PREFIX = "secretOf";

/** A valid EncryptionConfiguration for Secrets, with one provider for each name: `identity`, or an AES key. */
export function keyFileWith(...names: readonly string[]): string {
    const providers = names.map((name) => {
        const secret = SECRET_PREFIX + Buffer.alloc(18, name).toString("base64");
        return name === "identity" ? { identity: {} } : { aescbc: { keys: [{ name, secret }] } };
    });
    return JSON.stringify({
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [{ resources: ["secrets"], providers }],
    });
}
