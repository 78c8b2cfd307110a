/**
 * Builds the extra properties through which a node tells the provider about the rest of the program. `intent` has the
 * component's host list and current removal settings, which Pulumi does not pass to a `delete`. `lifecycle` has
 * resource options such as `protect`.
 */
import type * as pulumi from "@pulumi/pulumi";
import { omitUndefined } from "../provider/basics/omit-undefined";
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredGroup, DeclaredHost, ClusterLinks } from "../provider/model/manifest";
import { declareGroup, manifestForNextNode } from "./manifest";
import { parseLifecycle, type ListedHost } from "../provider/model/intent";
import type { MkeControllerNodeArgs, NodeArgs } from "./args";
import type { Dependents } from "./dependents";
import { findClusterLinks } from "./cluster-links";
import { buildOwnerId } from "./owner";
import { sdk } from "./program-sdk";
import { lineageOf } from "./sdk-internals";

type RemovalSettings = Pick<
    MkeControllerNodeArgs,
    "onUnreachable" | "allowStrandedWorkers" | "lock" | "preflight" | "drain" | "hooks"
>;

interface ComponentHost extends RemovalSettings {
    readonly key: string;
    /** The name of the host's node resource. */
    readonly name: string;
    readonly host: pulumi.Input<string>;
    readonly opts?: pulumi.CustomResourceOptions;
}

interface ComponentDeclaration extends Pick<DeclaredGroup, "kind"> {
    readonly name: string;
    readonly hostSpecs: readonly ComponentHost[];
    readonly settings: RemovalSettings;
    /** Identifies the component's cluster; see cluster-links.ts. */
    readonly links: ClusterLinks | undefined;
    readonly opts: pulumi.ComponentResourceOptions | undefined;
    /**
     * True if every node already depends on all hosts' addresses. Otherwise, addresses that are Pulumi outputs are
     * omitted from the host list, so that the list adds no dependencies.
     */
    readonly sharesAddresses?: boolean;
    /** True for a control plane that names no controllers besides its own hosts. */
    readonly isWholeCluster?: boolean;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst?: boolean;
    /** True for a control plane with `onDestroy: "reset"`. */
    readonly resetsOnDestroy?: boolean;
    readonly minControllers?: pulumi.Input<number> | undefined;
    /** How many nodes must remain when Pulumi deletes nodes because their machines are replaced (`CascadeLimit`). */
    readonly cascadeLimit?: pulumi.Inputs;
    /** The nodes that Pulumi starts only after the component's first node. */
    readonly dependents?: Dependents;
}

interface RegisteredComponent {
    /** The common prefix of the owner IDs of the component's nodes. */
    readonly ownerPrefix: string;
    readonly childNames: ReadonlySet<string>;
    readonly retainOnDelete: boolean | undefined;
    readonly resetsOnDestroy: boolean | undefined;
    readonly intent: pulumi.Inputs;
    /** The first child's name, and the `intent` fields that only this child receives. */
    readonly firstChild: { readonly name: string | undefined; readonly intent: pulumi.Inputs };
}

const components = new WeakMap<pulumi.Resource, RegisteredComponent>();

/** The inputs that `machine` callbacks have returned, by component and node name. */
const machineInputs = new WeakMap<pulumi.Resource, Map<string, pulumi.Inputs>>();

/**
 * Records the inputs that a `machine` callback returned. Call it before creating the node. The provider decides whether
 * these inputs apply, because only it knows whether the node is new.
 */
export function declareMachine(component: pulumi.Resource, name: string, inputs: pulumi.Inputs): void {
    if (Object.keys(inputs).length === 0) return;
    machineInputs.set(component, (machineInputs.get(component) ?? new Map<string, pulumi.Inputs>()).set(name, inputs));
}

/** Call before creating the children: they carry the component's host list and removal settings to the provider. */
export function declareIntent(component: pulumi.Resource, declaration: ComponentDeclaration): void {
    const { kind, name, hostSpecs, opts, joinsFirst, minControllers, dependents, isWholeCluster } = declaration;
    const prefix = buildOwnerId(`${name}-`, component);
    declareGroup(
        {
            ...{
                prefix,
                kind,
                hosts: hostSpecs.map(({ key, host, opts: hostOpts }) => toDeclaredHost(key, host, hostOpts)),
                isComponent: true,
            },
            ...(isWholeCluster === true && { isWholeCluster }),
        },
        declaration.links,
    );
    const { onUnreachable, allowStrandedWorkers, lock, preflight, drain, hooks } = declaration.settings;
    const hosts = encodeHostList(declaration);
    // The dependents' inputs include credentials. Deriving the value from a secret output makes it secret too.
    const resolvedDependents =
        dependents === undefined || sdk.runtime.isDryRun()
            ? undefined
            : sdk.secret(hosts).apply(() => dependents.resolve(component));
    components.set(component, {
        firstChild: { name: hostSpecs[0]?.name, intent: omitUndefined({ dependents: resolvedDependents }) },
        ownerPrefix: prefix,
        childNames: new Set(hostSpecs.map((hostSpec) => hostSpec.name)),
        retainOnDelete: opts?.retainOnDelete,
        resetsOnDestroy: declaration.resetsOnDestroy,
        intent: {
            hosts,
            settings: omitUndefined({ onUnreachable, allowStrandedWorkers, lock, preflight, drain, hooks }),
            ...omitUndefined({ joinsFirst, minControllers, cascadeLimit: declaration.cascadeLimit }),
        },
    });
}

/**
 * Passes the Bootstrap resource's ID (the "ticket" that permits creating a cluster) to the nodes declared after this
 * call, which makes them depend on that resource.
 */
export function declareBootstrapTicket(component: pulumi.Resource, { id, urn }: pulumi.CustomResource): void {
    const registration = components.get(component);
    if (registration !== undefined)
        components.set(component, { ...registration, intent: { ...registration.intent, ticket: { id, urn } } });
}

function encodeHostList({ hostSpecs, sharesAddresses }: ComponentDeclaration): pulumi.Input<string> {
    const hosts = hostSpecs.map(({ host }) => host);
    const encode = (addresses: readonly unknown[]): string =>
        JSON.stringify(hostSpecs.map((hostSpec, index) => toListedHost(hostSpec, addresses[index])));
    return sharesAddresses === true ? sdk.all(hosts).apply(encode) : encode(hosts);
}

function toListedHost({ key, onUnreachable, opts = {} }: ComponentHost, host: unknown): ListedHost {
    const overrides = [onUnreachable, opts.protect, opts.retainOnDelete, opts.ignoreChanges?.length];
    return { key, ...hostFieldIfPlain(host), ...(overrides.some(Boolean) && { hasOverrides: true }) };
}

function toDeclaredHost(key: string, host: unknown, { replaceWith = [] }: pulumi.ResourceOptions = {}): DeclaredHost {
    return { key, ...hostFieldIfPlain(host), ...(replaceWith.length > 0 && { isReplacedWith: true }) };
}

function hostFieldIfPlain(host: unknown): Pick<ListedHost, "host"> {
    return typeof host === "string" ? { host } : {};
}

/** The properties `lifecycle` and `intent` of a node; see `provider/model/intent.ts`. */
export function intentProperties(
    kind: NodeKind,
    name: string,
    { host, cluster, hooks, maintenance }: Pick<NodeArgs, "host" | "cluster" | "hooks" | "maintenance">,
    opts: pulumi.CustomResourceOptions = {},
): pulumi.Inputs {
    const parent = opts.parent && components.get(opts.parent);
    const owningComponent = parent?.childNames.has(name) === true ? parent : undefined;
    const lifecycle = parseLifecycle({
        component: owningComponent?.ownerPrefix,
        protect: opts.protect ?? lineageOf(opts.parent).protect,
        retainOnDelete: opts.retainOnDelete ?? parent?.retainOnDelete,
        resetsOnDestroy: owningComponent?.resetsOnDestroy,
    });
    // In the manifest (the list of declared nodes), a standalone node is a group of one host with an empty key.
    if (owningComponent === undefined)
        declareGroup(
            { prefix: buildOwnerId(name, opts.parent), kind, hosts: [toDeclaredHost("", host, opts)] },
            findClusterLinks(cluster),
        );
    const intent = {
        ...owningComponent?.intent,
        ...(owningComponent?.firstChild.name === name && owningComponent.firstChild.intent),
        phase: sdk.runtime.isDryRun() ? "preview" : "update",
        ...manifestForNextNode(kind),
        ...((hooks ?? maintenance) !== undefined && {
            hasSecretCommands: sdk.isSecret(sdk.output([hooks, maintenance])),
        }),
        ...omitUndefined({
            deleteBeforeReplace: opts.deleteBeforeReplace,
            machine: opts.parent && machineInputs.get(opts.parent)?.get(name),
        }),
    };
    return { ...(Object.keys(lifecycle).length > 0 && { lifecycle }), intent };
}
