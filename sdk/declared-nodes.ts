/** The nodes that the program has declared so far. They tell which controllers a function's `cluster` refers to. */
import type * as pulumi from "@pulumi/pulumi";
import { reportedElsewhere } from "../provider/basics/best-effort";
import { listedHostsOf } from "../provider/inputs/controllers";
import { haveCommonAddress } from "../provider/model/addresses";
import type { NodeKind } from "../provider/model/inputs";
import { asNonEmptyString, isList, objectOrEmpty } from "../provider/model/raw-object";
import type { NodeArgs } from "./args";
import { oncePerRun } from "./program-run";
import { sdk } from "./program-sdk";
import { internalsOf, isMocked, typeOf } from "./sdk-internals";

interface Declaration {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly component: string | undefined;
    readonly resource: pulumi.CustomResource & { readonly cluster: unknown; readonly hostKey: pulumi.Output<unknown> };
    readonly ignoreChanges: readonly string[] | undefined;
    /** As the program has passed them. */
    readonly args: Pick<NodeArgs, "host" | "triggers" | "connection" | "onUnreachable"> & { readonly cluster: unknown };
}

/** These fields are set as their outputs resolve. Waiting for them could deadlock: a node may depend on the function. */
export interface DeclaredNode extends Declaration {
    host?: string | undefined;
    /** The resources that `host` comes from. */
    machines?: ReadonlySet<pulumi.Resource>;
    /** The URNs of the resources that the node follows through `host` or `triggers`. */
    sourceUrns?: readonly string[];
    /** Until Pulumi has registered the direct sources among those, their types. */
    awaitedSourceTypes?: readonly string[];
    hasJoined?: boolean;
    /** The input `connection.hostKey`, or else the key that the node pins after its step in this run. */
    hostKey?: string | undefined;
}

export const declaredNodes = oncePerRun((): DeclaredNode[] => []);

export function declareNode(node: DeclaredNode): void {
    if (isMocked()) return;
    declaredNodes().push(node);
    const host = internalsOf(sdk.output(node.args.host));
    const watch = async (): Promise<void> => {
        [node.host, node.machines] = await Promise.all([host.promise(), host.allResources()]);
        node.hasJoined = (await internalsOf(node.resource.id).isKnown) && !sdk.runtime.isDryRun();
    };
    const watchSources = async (): Promise<void> => {
        const links = internalsOf(sdk.output(listLinkInputs(node.ignoreChanges).map((name) => node.args[name])));
        const direct = [...links.resources()];
        node.awaitedSourceTypes = direct.map(typeOf);
        await Promise.all(direct.map(({ urn }) => internalsOf(urn).promise()));
        node.awaitedSourceTypes = [];
        const urns = [...(await links.allResources())].map(({ urn }) => internalsOf(urn).promise());
        node.sourceUrns = (await Promise.all(urns)).filter((urn) => urn !== undefined);
    };
    const watchHostKey = async (): Promise<void> => {
        const connection = await internalsOf(sdk.output(node.args.connection)).promise();
        node.hostKey = asNonEmptyString(objectOrEmpty(connection)["hostKey"]);
        node.hostKey ??= asNonEmptyString(await internalsOf(node.resource.hostKey).promise());
    };
    // The node's own registration reports a failed output.
    void reportedElsewhere(Promise.all([watch(), watchSources(), node.kind === "controller" && watchHostKey()]));
}

/** The inputs through which a node can follow its machine. */
export function listLinkInputs(ignoreChanges: readonly string[] = []): ("host" | "triggers")[] {
    return (["host", "triggers"] as const).filter(
        (name) => !ignoreChanges.some((path) => path === "*" || path.startsWith(name)),
    );
}

export function declaredControllers(): DeclaredNode[] {
    return declaredNodes().filter(({ kind }) => kind === "controller");
}

/** The controllers that have this `cluster`, or that it lists. */
export async function findReferredControllers(cluster: unknown): Promise<DeclaredNode[]> {
    // A node's `cluster` output repeats its input.
    const source = declaredNodes().find(({ resource }) => resource.cluster === cluster);
    if (source !== undefined) return findReferredControllers(source.args.cluster);
    const addresses = internalsOf(sdk.output(addressesIn(cluster)));
    const [isKnown, value, sources] = await Promise.all([
        addresses.isKnown,
        addresses.promise(),
        addresses.allResources(),
    ]);
    // Lets the nodes' `host` resolve from the same machines.
    await new Promise(setImmediate);
    const controllers = declaredControllers();
    const hosts = listedHostsOf(value).filter((host) => typeof host === "string");
    // A resource that supplies several addresses may supply those of two clusters.
    const isSoleSource = (machine: pulumi.Resource): boolean =>
        sources.has(machine) && controllers.filter(({ machines }) => machines?.has(machine)).length === 1;
    const listed = controllers.filter(
        ({ args, host = "", machines = [] }) =>
            args.cluster === cluster || (isKnown ? haveCommonAddress([host], hosts) : [...machines].some(isSoleSource)),
    );
    return isKnown || listed.length > 0 ? listed : controllers.filter(({ resource }) => sources.has(resource));
}

/** Omits the connection settings if possible, because they may come from a machine of another cluster. */
function addressesIn(cluster: unknown): unknown {
    const isPending = (value: unknown): boolean => sdk.Output.isInstance(value) || value instanceof Promise;
    if (isPending(cluster)) return cluster;
    const { controllers } = objectOrEmpty(cluster);
    if (!isList(controllers)) return { controllers };
    return {
        controllers: listedHostsOf(cluster).map((host, i) => (isPending(controllers[i]) ? controllers[i] : host)),
    };
}
