import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "../program-sdk";

interface Component {
    readonly name: string;
    readonly type: string;
    readonly opts: pulumi.ComponentResourceOptions | undefined;
}

/**
 * Computes the aliases that the child resource `<name>-<key>` inherits from its component. For example, the user
 * renames the worker pool `old` to `new`, with an alias. The child `new-w1` then needs an alias to `old-w1`.
 *
 * Pulumi derives the child's alias only if the component's new URN is not in the state yet. If the user ran `up` before
 * adding the pool's alias, the new URN is already stored. The child's aliases are therefore set explicitly.
 */
export function inheritedAliases(
    { name, type, opts }: Component,
    childType: string,
    key: string,
): pulumi.ResourceOptions {
    const toComponentUrn = (alias: string | pulumi.UnwrappedObject<pulumi.Alias>): pulumi.Output<string> => {
        if (typeof alias === "string") return sdk.output(alias);
        const parent = "parent" in alias ? alias.parent : opts?.parent;
        return sdk.createUrn(alias.name ?? name, alias.type ?? type, parent, alias.project, alias.stack);
    };
    const toChildUrn = (urn: string): string => {
        const [stack, project, types, ...formerName] = urn.split("::");
        return [stack, project, `${types}$${childType}`, `${formerName.join("::")}-${key}`].join("::");
    };
    const aliases = opts?.aliases?.map((alias) => sdk.output(alias).apply(toComponentUrn).apply(toChildUrn));
    return aliases === undefined ? {} : { aliases };
}
