/** Encryption at rest, as kube-apiserver configures and stores it. */
import { textOf } from "../../model/bag";
import { type EncryptionKey, type EncryptionKeys, IDENTITY } from "../../model/encryption";
import { treeOf } from "../tree";
import { referencesIn } from "./references";
import { parseK0sYaml } from "./yaml";

/** The path of the EncryptionConfiguration file that a k0s.yaml refers to. */
export function encryptionPathIn(config: unknown): string | undefined {
    return referencesIn(config).find(({ from }) => from.endsWith(".encryption-provider-config"))?.path;
}

/** Empty if the text is not an EncryptionConfiguration. */
export function encryptionKeysIn(text: string): EncryptionKeys {
    const keys = new Map<string, EncryptionKey[]>();
    for (const { resources, providers } of listOf(treeOf(parsed(text))["resources"]).map(treeOf))
        for (const resource of listOf(resources).map(textOf))
            keys.set(resource, [...(keys.get(resource) ?? []), ...listOf(providers).flatMap(keysOf)]);
    return keys;
}

/**
 * Identifies the key that encrypted a value in etcd, from its prefix `k8s:enc:<provider>:<version>:<key name>:`.
 * Returns `<provider>:<key name>`, or `IDENTITY` if the value is not encrypted.
 */
export function keyOfStored(value: Buffer): string {
    const [, provider, name] = /^k8s:enc:([^:]+):[^:]+:([^:]+):/.exec(value.toString()) ?? [];
    return provider === undefined ? IDENTITY : `${provider}:${name}`;
}

function keysOf(provider: unknown): EncryptionKey[] {
    return Object.entries(treeOf(provider)).flatMap(([type, settings]): EncryptionKey[] => {
        const { keys, name } = treeOf(settings);
        if (type === IDENTITY) return [{ name: IDENTITY }];
        if (type === "kms") return [{ name: `kms:${textOf(name)}` }];
        return listOf(keys)
            .map(treeOf)
            .map((key) => ({ name: `${type}:${textOf(key["name"])}`, secret: textOf(key["secret"]) }));
    });
}

/** Discards a parse error, because its message would quote the encryption keys. */
function parsed(text: string): unknown {
    try {
        return parseK0sYaml(text);
    } catch {
        return undefined;
    }
}

function listOf(value: unknown): unknown[] {
    return Array.isArray(value) ? value : [];
}
