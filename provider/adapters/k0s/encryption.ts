/** Encryption at rest, as kube-apiserver configures and stores it. */
import { objectOrEmpty, stringify, asArray } from "../../model/raw-object";
import type { SecretSample } from "../../model/recovery/restore";
import { type EncryptionKey, type EncryptionKeys, IDENTITY_PROVIDER } from "../../model/settings/encryption";
import { referencesIn } from "./file-references";
import { tryParseK0sYaml } from "./yaml";

/** How many leading bytes of an encrypted value are kept, to read the name of its encryption key. */
export const ENCRYPTION_PREFIX_BYTES = 300;

/** The path of the EncryptionConfiguration file that a k0s.yaml refers to. */
export function findEncryptionConfigPath(config: unknown): string | undefined {
    return referencesIn(config).find(({ from }) => from.endsWith(".encryption-provider-config"))?.path;
}

/** Empty if the text is not an EncryptionConfiguration. */
export function parseEncryptionKeys(text: string): EncryptionKeys {
    const keys = new Map<string, EncryptionKey[]>();
    for (const { resources, providers } of asArray(objectOrEmpty(tryParseK0sYaml(text))["resources"]).map(
        objectOrEmpty,
    ))
        for (const resource of asArray(resources).map(stringify))
            keys.getOrInsert(resource, []).push(...asArray(providers).flatMap(parseProviderKeys));
    return keys;
}

/**
 * Identifies the key that encrypted a value in etcd, from its prefix `k8s:enc:<provider>:<version>:<key name>:`.
 * Returns `<provider>:<key name>`, or `IDENTITY_PROVIDER` if the value is not encrypted. A name may contain
 * colons, which the prefix does not escape: the longest of `knownNames` that fits wins, and any other name is cut.
 */
export function parseEncryptionKeyName(value: Buffer, knownNames: readonly string[] = []): string {
    const [, provider, rest = ""] = /^k8s:enc:([^:]+):[^:]+:([^:]+:.*)/s.exec(value.toString()) ?? [];
    if (provider === undefined) return IDENTITY_PROVIDER;
    const matches = knownNames.filter((name) => `${provider}:${rest}`.startsWith(`${name}:`));
    return matches.toSorted((a, b) => b.length - a.length)[0] ?? `${provider}:${rest.slice(0, rest.indexOf(":"))}`;
}

/**
 * Picks one Secret per encryption key, to test decryption. Each path is `<namespace>/<name>`. Avoids bootstrap tokens if
 * possible, because the cluster deletes expired ones.
 */
export function pickSecretSamples(secrets: readonly (readonly [string, Buffer])[]): SecretSample[] {
    const samples = new Map<string, SecretSample>();
    for (const [path, value] of secrets) {
        const [namespace = "", name = ""] = path.split("/");
        const key = parseEncryptionKeyName(value);
        const currentSample = samples.get(key);
        if (currentSample === undefined || currentSample.name.startsWith("bootstrap-token-"))
            samples.set(key, { namespace, name, key });
    }
    return [...samples.values()];
}

function parseProviderKeys(provider: unknown): EncryptionKey[] {
    return Object.entries(objectOrEmpty(provider)).flatMap(([type, settings]): EncryptionKey[] => {
        const { keys, name } = objectOrEmpty(settings);
        if (type === IDENTITY_PROVIDER) return [{ name: IDENTITY_PROVIDER }];
        if (type === "kms") return [{ name: `kms:${stringify(name)}` }];
        return asArray(keys)
            .map(objectOrEmpty)
            .map((key) => ({ name: `${type}:${stringify(key["name"])}`, secret: stringify(key["secret"]) }));
    });
}
