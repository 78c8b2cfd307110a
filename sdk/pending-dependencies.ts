/**
 * Pulumi does not tell a provider that a node's dependency, such as its VM, is replaced. In a preview, however, the
 * program can see that the dependency has no ID yet. See `provider/preview/replaced-machines.ts`.
 */
import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";
import { dependenciesOf, internalsOf } from "./sdk-internals";
import { findResource } from "./stored-state";

type Options = Pick<pulumi.ResourceOptions, "dependsOn" | "parent">;

const pendingByComponent = new WeakMap<pulumi.Resource, Promise<string[]>>();
const isPendingByResource = new WeakMap<pulumi.Resource, Promise<boolean>>();

/** A component's nodes wait for its dependencies too. Call before creating its children. */
export function inheritDependencies(component: pulumi.Resource, opts: Options = {}): void {
    if (sdk.runtime.isDryRun()) pendingByComponent.set(component, findPendingDependencies([], opts));
}

/**
 * The URNs of the direct dependencies that this preview creates or replaces. They are plain strings, which add no
 * dependency. Awaits only resources that Pulumi awaits too before it registers a resource with these inputs and options.
 */
export async function findPendingDependencies(
    inputs: readonly unknown[],
    { dependsOn, parent }: Options,
): Promise<string[]> {
    const resources = await dependenciesOf(inputs, dependsOn, parent);
    const urns = await Promise.all(
        resources.map(async (resource) => ((await isPending(resource)) ? [await urnOf(resource)] : [])),
    );
    const inherited = await (parent && pendingByComponent.get(parent));
    return [...urns.flat(), ...(inherited ?? [])];
}

function isPending(resource: pulumi.Resource): Promise<boolean> {
    return isPendingByResource.getOrInsertComputed(resource, () => hasId(resource).then((has) => !has));
}

async function hasId(resource: pulumi.Resource): Promise<boolean> {
    const { id } = resource as Partial<pulumi.CustomResource>;
    if (id !== undefined) return internalsOf(id).isKnown;
    // The plugin knows only the URNs of the program's resources. If the engine does not know one either, the state decides.
    return Boolean((await findResource(await urnOf(resource)))?.["id"]);
}

async function urnOf({ urn }: pulumi.Resource): Promise<string> {
    return (await internalsOf(urn).promise()) ?? "";
}
