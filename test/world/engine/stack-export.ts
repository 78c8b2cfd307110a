/** Stands in for `pulumi stack export`, which the provider runs to read resources that the engine has not shown it. */
import { nodeKindOf } from "../../../provider/model/inputs";
import { parseLifecycle } from "../../../provider/model/program/intent";
import { buildNodeUrn } from "../../../provider/model/program/owner";
import { containsCiphertext } from "../../../provider/model/program/stack-state";
import { isObject, objectOrEmpty, type RawObject } from "../../../provider/model/raw-object";

const ENCRYPTED = { ciphertext: "v1:unreadable" };
const CREDENTIALS = ["privateKey", "privateKeyPassword", "password", "sudoPassword"];

export interface ResourceOptions {
    readonly protect?: boolean;
    readonly retainOnDelete?: boolean;
}

interface Resource {
    readonly name: string;
    readonly options?: ResourceOptions | undefined;
    readonly inputs?: RawObject;
    readonly outs?: RawObject;
    readonly dependsOn?: readonly string[];
    readonly isPendingDelete?: boolean;
    readonly isPendingReplacement?: boolean;
}

export function printStackExport(
    resources: readonly Resource[],
    pendingCreates: readonly Resource[],
    others: readonly RawObject[],
    secretInputs: readonly string[],
): string {
    const urns = new Map(resources.map((resource) => [resource.name, urnOf(resource)]));
    const encrypt = (values?: RawObject) => {
        if (values === undefined) return undefined;
        // A control plane's `cluster` output is a secret as a whole, and so is the input of a pool that receives it.
        const isInPool = values["role"] === "worker" && parseLifecycle(values["lifecycle"]).component !== undefined;
        const secrets = [...secretInputs, ...(isInPool ? ["cluster"] : [])]
            .filter((name) => values[name] !== undefined)
            .map((name) => [name, ENCRYPTED] as const);
        const cluster = {
            ...objectOrEmpty(withEncryptedCredentials(values["cluster"])),
            ...(secretInputs.includes("host") && { controllers: ENCRYPTED }),
        };
        const connection = withEncryptedCredentials(values["connection"]);
        const config = values["k0sConfig"] === undefined ? {} : { k0sConfig: withEncryptedLists(values["k0sConfig"]) };
        return { ...values, connection, cluster, ...config, ...Object.fromEntries(secrets) };
    };
    const exportResource = (resource: Resource) => {
        const { protect, retainOnDelete } = parseLifecycle(resource.inputs?.["lifecycle"]);
        return {
            urn: urnOf(resource),
            custom: true,
            inputs: encrypt(resource.inputs),
            outputs: encrypt(resource.outs),
            dependencies: resource.dependsOn?.map((name) => urns.get(name) ?? name),
            protect,
            retainOnDelete,
            ...resource.options,
            delete: resource.isPendingDelete,
            pendingReplacement: resource.isPendingReplacement,
        };
    };
    const operations = pendingCreates.map((resource) => ({ type: "creating", resource: exportResource(resource) }));
    return JSON.stringify({
        deployment: { resources: [...resources.map(exportResource), ...others], pending_operations: operations },
    });
}

/** Pulumi encrypts only the secret fields of an object, but all of a list that contains a secret. */
function withEncryptedCredentials(value: unknown): unknown {
    if (Array.isArray(value)) return containsCiphertext(value.map(withEncryptedCredentials)) ? ENCRYPTED : value;
    if (!isObject(value)) return value;
    const encryptField = ([name, field]: [string, unknown]): [string, unknown] => [
        name,
        CREDENTIALS.includes(name) && field !== undefined ? ENCRYPTED : withEncryptedCredentials(field),
    ];
    return Object.fromEntries(Object.entries(value).map(encryptField));
}

function urnOf({ name, inputs, outs = inputs ?? {} }: Resource): string {
    const isNode = name !== "token" && !name.endsWith("-bootstrap");
    return isNode ? buildNodeUrn(String(outs["owner"]), nodeKindOf(outs["role"])) : name;
}

/** The engine encrypts the whole list that holds a chart's values or an `authPass`. */
function withEncryptedLists(config: unknown, name = ""): unknown {
    const field = { charts: "values", repositories: "password", vrrpInstances: "authPass" }[name];
    if (Array.isArray(config) && field !== undefined)
        return config.some((entry) => objectOrEmpty(entry)[field] !== undefined) ? ENCRYPTED : config;
    if (!isObject(config)) return config;
    return Object.fromEntries(Object.entries(config).map(([key, value]) => [key, withEncryptedLists(value, key)]));
}
