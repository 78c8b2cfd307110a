/**
 * Builds the extra properties through which a node tells the provider about the rest of the program. `intent` has the
 * component's host list and current removal settings, which Pulumi does not pass to a `delete`. `lifecycle` has
 * resource options such as `protect`.
 */
import type * as pulumi from "@pulumi/pulumi";
import { defined } from "../provider/basics/defined";
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredGroup, DeclaredHost, Links } from "../provider/model/manifest";
import { declareGroup, manifestFor } from "./manifest";
import { lifecycleIn, type ListedHost } from "../provider/model/intent";
import type { MkeControllerNodeArgs, NodeArgs } from "./args";
import type { Dependents } from "./dependents";
import { linksOf } from "./links";
import { ownerIn } from "./owner";
import { sdk } from "./program-sdk";
import { lineageOf } from "./sdk-internals";

type Settings = Pick<
    MkeControllerNodeArgs,
    "onUnreachable" | "allowStrandedWorkers" | "lock" | "preflight" | "drain" | "hooks"
>;

interface ComponentHost extends Settings {
    readonly key: string;
    /** The name of the host's node resource. */
    readonly name: string;
    readonly host: pulumi.Input<string>;
    readonly opts?: pulumi.CustomResourceOptions;
}

interface Declaration extends Pick<DeclaredGroup, "kind"> {
    readonly name: string;
    readonly hostSpecs: readonly ComponentHost[];
    readonly settings: Settings;
    readonly links: Links | undefined;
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
    readonly resetsOnDestroy?: boolean;
    readonly minControllers?: pulumi.Input<number> | undefined;
    /** How many nodes must remain when Pulumi deletes nodes because their machines are replaced (`CascadeLimit`). */
    readonly cascadeLimit?: pulumi.Inputs;
    readonly dependents?: Dependents;
}

interface Declared {
    readonly component: string;
    readonly children: ReadonlySet<string>;
    readonly retainOnDelete: boolean | undefined;
    readonly resetsOnDestroy: boolean | undefined;
    readonly intent: pulumi.Inputs;
    /** The first child's name, and the `intent` fields that only this child receives. */
    readonly first: { readonly name: string | undefined; readonly intent: pulumi.Inputs };
}

const components = new WeakMap<pulumi.Resource, Declared>();

/** The inputs that `machine` callbacks have returned, by component and node name. */
const machines = new WeakMap<pulumi.Resource, Map<string, pulumi.Inputs>>();

/**
 * Records the inputs that a `machine` callback returned. Call it before creating the node. The provider decides whether
 * these inputs apply, because only it knows whether the node is new.
 */
export function declareMachine(component: pulumi.Resource, name: string, inputs: pulumi.Inputs): void {
    if (Object.keys(inputs).length === 0) return;
    machines.set(component, (machines.get(component) ?? new Map<string, pulumi.Inputs>()).set(name, inputs));
}

/** Call before creating the children: they carry the component's host list and removal settings to the provider. */
export function declareIntent(component: pulumi.Resource, declaration: Declaration): void {
    const { kind, name, hostSpecs, opts, joinsFirst, minControllers, dependents, isWholeCluster } = declaration;
    const prefix = ownerIn(`${name}-`, component);
    declareGroup(
        {
            ...{
                prefix,
                kind,
                hosts: hostSpecs.map(({ key, host, opts: own }) => declaredHost(key, host, own)),
                isComponent: true,
            },
            ...(isWholeCluster === true && { isWholeCluster }),
        },
        declaration.links,
    );
    const { onUnreachable, allowStrandedWorkers, lock, preflight, drain, hooks } = declaration.settings;
    const hosts = hostList(declaration);
    const resolved =
        dependents === undefined || sdk.runtime.isDryRun()
            ? undefined
            : sdk.secret(hosts).apply(() => dependents.resolve(component));
    components.set(component, {
        first: { name: hostSpecs[0]?.name, intent: defined({ dependents: resolved }) },
        component: prefix,
        children: new Set(hostSpecs.map((hostSpec) => hostSpec.name)),
        retainOnDelete: opts?.retainOnDelete,
        resetsOnDestroy: declaration.resetsOnDestroy,
        intent: {
            hosts,
            settings: defined({ onUnreachable, allowStrandedWorkers, lock, preflight, drain, hooks }),
            ...defined({ joinsFirst, minControllers, cascadeLimit: declaration.cascadeLimit }),
        },
    });
}

/**
 * Passes the Bootstrap resource's ID (the "ticket" that permits creating a cluster) to the nodes declared after this
 * call, which makes them depend on that resource.
 */
export function declareBootstrapTicket(component: pulumi.Resource, { id, urn }: pulumi.CustomResource): void {
    const declared = components.get(component);
    if (declared !== undefined)
        components.set(component, { ...declared, intent: { ...declared.intent, ticket: { id, urn } } });
}

function hostList({ hostSpecs, sharesAddresses }: Declaration): pulumi.Input<string> {
    const hosts = hostSpecs.map(({ host }) => host);
    const encode = (known: readonly unknown[]): string =>
        JSON.stringify(hostSpecs.map((hostSpec, index) => listed(hostSpec, known[index])));
    return sharesAddresses === true ? sdk.all(hosts).apply(encode) : encode(hosts);
}

function listed({ key, onUnreachable, opts = {} }: ComponentHost, host: unknown): ListedHost {
    const overrides = [onUnreachable, opts.protect, opts.retainOnDelete, opts.ignoreChanges?.length];
    return { key, ...plainHost(host), ...(overrides.some(Boolean) && { hasOverrides: true }) };
}

function declaredHost(key: string, host: unknown, { replaceWith = [] }: pulumi.ResourceOptions = {}): DeclaredHost {
    return { key, ...plainHost(host), ...(replaceWith.length > 0 && { isReplacedWith: true }) };
}

function plainHost(host: unknown): Pick<ListedHost, "host"> {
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
    const own = parent?.children.has(name) === true ? parent : undefined;
    const lifecycle = lifecycleIn({
        component: own?.component,
        protect: opts.protect ?? lineageOf(opts.parent).protect,
        retainOnDelete: opts.retainOnDelete ?? parent?.retainOnDelete,
        resetsOnDestroy: own?.resetsOnDestroy,
    });
    if (own === undefined)
        declareGroup(
            { prefix: ownerIn(name, opts.parent), kind, hosts: [declaredHost("", host, opts)] },
            linksOf(cluster),
        );
    const intent = {
        ...own?.intent,
        ...(own?.first.name === name && own.first.intent),
        phase: sdk.runtime.isDryRun() ? "preview" : "update",
        ...manifestFor(kind),
        ...((hooks ?? maintenance) !== undefined && {
            hasSecretCommands: sdk.isSecret(sdk.output([hooks, maintenance])),
        }),
        ...defined({
            deleteBeforeReplace: opts.deleteBeforeReplace,
            machine: opts.parent && machines.get(opts.parent)?.get(name),
        }),
    };
    return { ...(Object.keys(lifecycle).length > 0 && { lifecycle }), intent };
}
