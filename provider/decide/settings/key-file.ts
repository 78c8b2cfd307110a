/**
 * Validates an EncryptionConfiguration by the rules of kube-apiserver 1.36. A server that reloads its file ignores an
 * invalid one, but cannot start with it. Problems name a field and never its value, which may be a secret.
 */
import { asArray, isList, isMissing, isObject, objectOrEmpty, type RawObject } from "../../model/raw-object";
import type { EncryptionKey } from "../../model/settings/encryption";

/** The flags of the API server on which the rules depend. */
export interface KeyFileFlags {
    readonly reloadsAutomatically: boolean;
    readonly enablesKmsV1: boolean;
}

/** Returns the problems of the value at this path. */
type Rule = (value: unknown, path: string) => string[];

/** The key sizes of each provider, in bytes. */
const KEY_SIZES = new Map([
    ["aesgcm", [16, 24, 32]],
    ["aescbc", [16, 24, 32]],
    ["secretbox", [32]],
]);
const KNOWN_PROVIDERS = [...KEY_SIZES.keys(), "identity", "kms"];
const API_VERSION = "apiserver.config.k8s.io/v1";
const BASE64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const POSITIVE_DURATION = /^(?=.*[1-9])\+?((\d+(\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h))+$/;
const RESOURCES_WITHOUT_API = ["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"];

/** `file` is the parsed YAML, or undefined if it does not parse. */
export function findKeyFileProblems(file: unknown, flags: KeyFileFlags): string[] {
    if (!isObject(file)) return ["the file must be a YAML object without duplicate fields"];
    const isLegacy = file["apiVersion"] === "v1" && file["kind"] === "EncryptionConfig";
    const shape = fields({
        apiVersion: must(`be ${API_VERSION}`, (value) => isLegacy || value === API_VERSION),
        kind: must("be EncryptionConfiguration", (value) => isLegacy || value === "EncryptionConfiguration"),
        resources: listOf(fields({ resources: listOf(checkResource), providers: listOf(providerRule(flags)) })),
    });
    return [...shape(file, ""), ...findMaskedResources(file), ...findDuplicateKmsNames(file, flags)];
}

/** The paths of the providers that a later Kubernetes may have added, and that therefore cannot be validated. */
export function listUnknownProviders(file: unknown): string[] {
    return listProviders(file).flatMap(({ provider, path }) => (isUnknownProvider(provider) ? path : []));
}

/** False for a key that no API server can have loaded. */
export function isUsableKey({ name, secret }: EncryptionKey): boolean {
    const sizes = KEY_SIZES.get(name.replace(/:.*/s, ""));
    return sizes === undefined || secretRule(sizes)(secret, "").length === 0;
}

function providerRule(flags: KeyFileFlags): Rule {
    const withKeys = (sizes: readonly number[]): Rule =>
        fields({ keys: listOf(fields({ name: checkName, secret: secretRule(sizes) })) });
    const shape = fields({
        ...Object.fromEntries([...KEY_SIZES].map(([type, sizes]) => [type, optional(withKeys(sizes))])),
        identity: optional(fields({})),
        kms: optional(kmsRule(flags)),
    });
    return (provider, path) => {
        if (isUnknownProvider(provider)) return [];
        const types = KNOWN_PROVIDERS.filter((type) => !isMissing(objectOrEmpty(provider)[type]));
        return types.length === 1
            ? shape(provider, path)
            : [`${path} must have exactly one provider, such as \`identity: {}\``];
    };
}

function isUnknownProvider(provider: unknown): boolean {
    const types = Object.keys(objectOrEmpty(provider));
    return types.length > 0 && !types.some((type) => KNOWN_PROVIDERS.includes(type));
}

function secretRule(sizes: readonly number[]): Rule {
    return (secret, path) => {
        // Go's decoder skips line breaks, and requires the padding.
        const encoded = typeof secret === "string" ? secret.replace(/[\r\n]/g, "") : undefined;
        if (encoded === undefined || !BASE64.test(encoded)) return [`${path} must be in base64, with its padding`];
        const { length } = Buffer.from(encoded, "base64");
        return sizes.includes(length) ? [] : [`${path} must have ${sizes.join(" or ")} bytes, but has ${length}`];
    };
}

function kmsRule({ enablesKmsV1 }: KeyFileFlags): Rule {
    const common = {
        endpoint: must("begin with unix:", matches(/^unix:/i)),
        timeout: optional(must("be a positive duration, such as 3s", matches(POSITIVE_DURATION))),
    };
    const v1 = fields({
        ...common,
        apiVersion: must("be v2, unless the API server has the feature gate KMSv1", () => enablesKmsV1),
        name: checkName,
        cachesize: optional(must("be an integer other than 0", (size) => Number.isInteger(size) && size !== 0)),
    });
    const v2 = fields({
        ...common,
        apiVersion: must("be v1 or v2", (version) => version === "v2"),
        name: must("be a non-empty string without a colon", matches(/^[^:]+$/)),
        cachesize: must("be omitted in KMS v2", isMissing),
    });
    return (kms, path) => (isKmsV1(kms) ? v1 : v2)(kms, path);
}

function isKmsV1(kms: unknown): boolean {
    const { apiVersion } = objectOrEmpty(kms);
    return isMissing(apiVersion) || apiVersion === "" || apiVersion === "v1";
}

function findDuplicateKmsNames(file: RawObject, { reloadsAutomatically }: KeyFileFlags): string[] {
    const plugins = listProviders(file).flatMap(({ provider, path }) => {
        const { kms } = objectOrEmpty(provider);
        return isObject(kms) ? { name: kms["name"], path, mustBeUnique: reloadsAutomatically || !isKmsV1(kms) } : [];
    });
    return plugins
        .filter(
            ({ name, mustBeUnique }, index) => mustBeUnique && plugins.findIndex((one) => one.name === name) < index,
        )
        .map(({ path }) => `${path}.kms.name must differ from the names of the other KMS providers`);
}

function checkResource(pattern: unknown, path: string): string[] {
    if (typeof pattern !== "string" || pattern !== pattern.toLowerCase())
        return [`${path} must be a lower-case string`];
    const { resource, group } = parsePattern(pattern);
    if (pattern === "*" || (group === "*" && resource !== "*"))
        return [`${path} must use a wildcard only as \`*.*\`, \`*.<group>\` or \`*.\``];
    if (group === "events.k8s.io") return [`${path} must be \`events\`, without the group`];
    if (group === "extensions" || RESOURCES_WITHOUT_API.includes(pattern))
        return [`${path} must name a resource that Kubernetes can encrypt`];
    return [];
}

/** A wildcard must not cover a later entry. Within one list, no entry may cover any other. */
function findMaskedResources(file: RawObject): string[] {
    const entries = asArray(file["resources"]).flatMap((entry, list) =>
        asArray(objectOrEmpty(entry)["resources"]).flatMap((pattern, index) =>
            typeof pattern === "string"
                ? { ...parsePattern(pattern), list, path: `resources[${list}].resources[${index}]` }
                : [],
        ),
    );
    return entries.flatMap((entry) => {
        const mask = entries.find(({ resource, group, list, path }) => {
            if (path === entry.path || list > entry.list) return false;
            if (resource === "*") return group === "*" || group === entry.group;
            return list === entry.list && resource === entry.resource && group === entry.group;
        });
        return mask === undefined ? [] : `${entry.path} must not be covered by ${mask.path}`;
    });
}

function parsePattern(pattern: string): { readonly resource: string; readonly group: string } {
    const [resource = "", ...group] = pattern.split(".");
    return { resource, group: group.join(".") };
}

function listProviders(file: unknown): { readonly provider: unknown; readonly path: string }[] {
    return asArray(objectOrEmpty(file)["resources"]).flatMap((entry, list) =>
        asArray(objectOrEmpty(entry)["providers"]).map((provider, index) => ({
            provider,
            path: `resources[${list}].providers[${index}]`,
        })),
    );
}

function checkName(name: unknown, path: string): string[] {
    return must("be a non-empty string", matches(/./s))(name, path);
}

function must(requirement: string, isMet: (value: unknown) => boolean): Rule {
    return (value, path) => (isMet(value) ? [] : [`${path} must ${requirement}`]);
}

function matches(pattern: RegExp): (value: unknown) => boolean {
    return (value) => typeof value === "string" && pattern.test(value);
}

function optional(rule: Rule): Rule {
    return (value, path) => (isMissing(value) ? [] : rule(value, path));
}

function listOf(rule: Rule): Rule {
    return (list, path) =>
        isList(list) && list.length > 0
            ? list.flatMap((item, index) => rule(item, `${path}[${index}]`))
            : [`${path} must be a non-empty list`];
}

/** The API server rejects unknown fields. Their names are not quoted, because `{ secret:abc }` makes a secret a name. */
function fields(rules: Readonly<Record<string, Rule>>): Rule {
    const names = Object.keys(rules);
    const allowed = names.length === 0 ? "no fields" : `no fields other than ${names.join(", ")}`;
    return (value, path) => {
        if (!isObject(value)) return [`${path} must be an object`];
        const hasOthers = Object.keys(value).some((name) => !names.includes(name));
        return [
            ...(hasOthers ? [`${path || "the file"} must have ${allowed}`] : []),
            ...Object.entries(rules).flatMap(([name, rule]) => rule(value[name], path ? `${path}.${name}` : name)),
        ];
    };
}
