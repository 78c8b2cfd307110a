/**
 * Access to private parts of @pulumi/pulumi ("the SDK"), for information that its public API does not provide.
 *
 * Some functions serve Pulumi programs in other languages, such as Python. This package then runs as a plugin in its
 * own process, and the engine sends it a "construct request" for each component. The program's own resources, such as
 * the component's parent, are "remote": the plugin knows only their URNs.
 */
import type * as pulumi from "@pulumi/pulumi";
import { reportedElsewhere } from "../provider/basics/best-effort";
import { formatMessage } from "../provider/basics/message";
import { sdk, loadSdkModule } from "./program-sdk";

/** Members of every output that the SDK's types do not show. */
interface OutputInternals<T> {
    readonly isKnown: Promise<boolean>;
    promise(): Promise<T | undefined>;
    /** Omits the resources of the outputs that an `apply` returns. */
    resources(): ReadonlySet<pulumi.Resource>;
    allResources(): Promise<ReadonlySet<pulumi.Resource>>;
}

interface ResourceInternals {
    readonly __pulumiType: string;
    readonly __parentResource: pulumi.Resource | undefined;
    readonly __protect: boolean | undefined;
    readonly __childResources?: ReadonlySet<pulumi.Resource>;
    __transformations: readonly unknown[] | undefined;
}

/**
 * Casts `object` to `T`, and throws if a named member is missing. Any SDK release may drop a private member. Safety
 * checks depend on these members, so the program must not continue without them.
 */
export function requireMembers<T>(object: object, names: readonly (keyof T & string)[]): T {
    // Use `in`, because an Output is a proxy that returns a value for any property name.
    const missing = names.filter((name) => !(name in object));
    if (missing.length === 0) return object as T;
    throw new sdk.RunError(
        formatMessage({
            what: `pulumi-mke does not support this version of @pulumi/pulumi, which lacks ${missing.join(", ")}`,
            advice: "Upgrade pulumi-mke, or install an earlier @pulumi/pulumi.",
        }),
    );
}

export function internalsOf<T>(output: pulumi.Output<T>): OutputInternals<T> {
    return requireMembers<OutputInternals<T>>(output, ["isKnown", "promise", "resources", "allResources"]);
}

export function typeOf(resource: pulumi.Resource): string {
    return requireMembers<ResourceInternals>(resource, ["__pulumiType"]).__pulumiType;
}

interface DependencyFunctions {
    readonly gatherExplicitDependencies: (dependsOn: unknown) => Promise<pulumi.Resource[]>;
    readonly getAllTransitivelyReferencedResources: (
        resources: ReadonlySet<pulumi.Resource>,
        exclude: ReadonlySet<pulumi.Resource | undefined>,
    ) => Promise<pulumi.Resource[]>;
}

let dependencyFunctions: DependencyFunctions | undefined;

/**
 * The custom and remote resources that a new resource waits for; a component stands for its children. The other children
 * of `parent` are left out, because the new resource is among them.
 */
export async function dependenciesOf(
    inputs: readonly unknown[],
    dependsOn: pulumi.ResourceOptions["dependsOn"],
    parent: pulumi.Resource | undefined,
): Promise<pulumi.Resource[]> {
    dependencyFunctions ??= requireMembers<DependencyFunctions>(loadSdkModule("runtime/dependsOn") as object, [
        "gatherExplicitDependencies",
        "getAllTransitivelyReferencedResources",
    ]);
    const { gatherExplicitDependencies, getAllTransitivelyReferencedResources } = dependencyFunctions;
    const objects = inputs.filter((input) => typeof input === "object");
    const [explicit, implicit] = await Promise.all([
        gatherExplicitDependencies(dependsOn),
        objects.length === 0 ? [] : internalsOf(sdk.output(objects)).allResources(),
    ]);
    const found = await getAllTransitivelyReferencedResources(new Set([...explicit, ...implicit]), new Set([parent]));
    return sdk.CustomResource.isInstance(parent) ? [...found, parent] : found;
}

/** Returns the SDK's `rpcKeepAlive`. Calling it keeps the program running until the callback it returns is called. */
export function rpcKeepAlive(): () => () => void {
    return requireMembers<typeof sdk.runtime>(sdk.runtime, ["rpcKeepAlive"]).rpcKeepAlive;
}

/** What a resource's position in the tree of parents determines. */
export interface Lineage {
    /** The types of the resource and its parents, outermost first. */
    readonly types: readonly string[];
    /** Includes an inherited `protect`. */
    readonly protect: boolean | undefined;
}

const remoteTypes = new WeakMap<pulumi.Resource, readonly string[]>();

/**
 * Parses the types in a remote parent's URN and saves them for `lineageOf`, because the SDK gives a remote resource an
 * empty type. Call this before declaring the parent's children. Each node is marked with an ID of the resource that
 * owns it, and that ID must contain the parents' real types.
 */
export async function recordRemoteParentTypes(parent: pulumi.Resource): Promise<void> {
    const [, , types = ""] = ((await internalsOf(parent.urn).promise()) ?? "").split("::");
    remoteTypes.set(parent, types === sdk.runtime.rootPulumiStackTypeName ? [] : types.split("$"));
}

/** Returns an object that represents a remote resource, for use in options such as `dependsOn`. */
export function remoteResource(urn: string): pulumi.Resource {
    const { DependencyResource } = requireMembers<{ DependencyResource: new (urn: string) => pulumi.Resource }>(sdk, [
        "DependencyResource",
    ]);
    return new DependencyResource(urn);
}

/** The engine's raw construct request. It has resource options that the SDK does not pass on to the plugin. */
export interface ConstructRequest {
    getName(): string;
    getParent(): string;
    getDependenciesList(): string[];
    getDeletedwith(): string;
    getDeletebeforereplace(): boolean;
    getReplaceonchangesList(): string[];
    getReplaceWithList(): string[];
    getAdditionalsecretoutputsList(): string[];
    getReplacementTrigger(): { toJavaScript(): unknown } | undefined;
    getCustomtimeouts(): { toObject(): object } | undefined;
}

/**
 * Records the engine's construct requests by wrapping the SDK's decoder. Call this before the provider starts serving.
 * Returns a function that finds the request for a component.
 */
export function watchConstructRequests(): (
    name: string,
    parent: pulumi.Resource | undefined,
) => Promise<ConstructRequest> {
    const messages = loadSdkModule("proto/provider_pb") as { ConstructRequest: object };
    const decoder = requireMembers<{ deserializeBinary: (bytes: Uint8Array) => ConstructRequest }>(
        messages.ConstructRequest,
        ["deserializeBinary"],
    );
    const { deserializeBinary } = decoder;
    const requests: ConstructRequest[] = [];
    decoder.deserializeBinary = (bytes) => {
        const request = deserializeBinary(bytes);
        requests.unshift(request);
        return request;
    };
    return async (name, parent) => {
        const urn = parent === undefined ? "" : await internalsOf(parent.urn).promise();
        const request = requests.find((candidate) => candidate.getName() === name && candidate.getParent() === urn);
        // If no request was recorded, the empty object causes the error about an unsupported SDK version.
        return requireMembers<ConstructRequest>(request ?? {}, ["getDependenciesList"]);
    };
}

/**
 * Reads a resource's `Lineage` from private SDK fields. The URN contains the types too, but the URN is an Output. A
 * node that used its parent's URN as an input would depend on all of that parent's children.
 */
export function lineageOf(resource: pulumi.Resource | undefined): Lineage {
    if (resource === undefined) return { types: [], protect: undefined };
    const recordedTypes = remoteTypes.get(resource);
    if (recordedTypes !== undefined) return { types: recordedTypes, protect: undefined };
    const type = typeOf(resource);
    if (type === sdk.runtime.rootPulumiStackTypeName) return { types: [], protect: undefined };
    const { __parentResource: parent, __protect: protect } = requireMembers<ResourceInternals>(resource, ["__protect"]);
    // Verify that the SDK still sets `__parentResource`. In a real deployment, every resource has a parent, except the
    // stack and remote resources (whose type is empty).
    if (type !== "" && sdk.runtime.getStackResource() !== undefined && !isMocked())
        requireMembers<ResourceInternals>(resource, ["__parentResource"]);
    return { types: [...lineageOf(parent).types, type], protect };
}

/**
 * True if the program has thrown, for example between two nodes. That rejects the stack's outputs. In an async function
 * that nothing awaits, it makes Pulumi log an error. Both have happened by the next turn of the event loop.
 */
export async function hasProgramFailed(): Promise<boolean> {
    if (isMocked()) return false;
    const stack = sdk.runtime.getStackResource();
    const hasLoggedError = new Promise(setImmediate).then(() => sdk.log.hasErrors());
    if (stack === undefined) return hasLoggedError;
    const outputs = internalsOf(stack.outputs).promise();
    return reportedElsewhere(Promise.race([hasLoggedError, outputs.then(() => hasLoggedError)])).then(
        (hasFailed) => hasFailed ?? true,
    );
}

/** Shows `watch` each resource declared from now on. A stack transformation would miss the children of older components. */
export function watchDeclarations(
    watch: (declaration: pulumi.ResourceTransformationArgs) => undefined,
    parent: pulumi.Resource | undefined = sdk.runtime.getStackResource(),
): void {
    if (parent === undefined) return;
    const internals = requireMembers<ResourceInternals>(parent, ["__transformations"]);
    internals.__transformations = [...(internals.__transformations ?? []), watch];
    for (const child of internals.__childResources ?? []) watchDeclarations(watch, child);
}

/** True in a unit test that has called `setMocks`. */
export function isMocked(): boolean {
    return "mocks" in ((sdk.runtime.getMonitor() as object | undefined) ?? {});
}

/**
 * Pauses the capture of stack traces. The SDK formats and keeps four traces for each output of a resource, or 200 per
 * node, although it shows them only with `PULUMI_DEBUG_PROMISE_LEAKS`. The returned function ends the pause, and adds a
 * stack trace to an error that was thrown during the pause.
 */
export function pauseStackTraces(): (error?: unknown) => void {
    if (process.env["PULUMI_DEBUG_PROMISE_LEAKS"]) return () => undefined;
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    return (error) => {
        Error.stackTraceLimit = limit;
        if (error instanceof Error) Error.captureStackTrace(error);
    };
}
