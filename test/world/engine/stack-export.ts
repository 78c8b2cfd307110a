/** Stands in for `pulumi stack export`, which the provider runs to read resources that the engine has not shown it. */
import { nodeKindOf } from "../../../provider/model/inputs";
import { parseLifecycle } from "../../../provider/model/program/intent";
import { buildNodeUrn } from "../../../provider/model/program/owner";
import type { RawObject } from "../../../provider/model/raw-object";

const ENCRYPTED = { ciphertext: "v1:unreadable" };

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
        const secrets = secretInputs
            .filter((name) => values?.[name] !== undefined)
            .map((name) => [name, ENCRYPTED] as const);
        return values && { ...values, ...Object.fromEntries(secrets), connection: ENCRYPTED, cluster: ENCRYPTED };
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

function urnOf({ name, inputs, outs = inputs ?? {} }: Resource): string {
    const isNode = name !== "token" && !name.endsWith("-bootstrap");
    return isNode ? buildNodeUrn(String(outs["owner"]), nodeKindOf(outs["role"])) : name;
}
