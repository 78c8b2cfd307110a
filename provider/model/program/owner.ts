import type { NodeKind } from "../inputs";

/**
 * An "owner" identifies the Pulumi resource that manages a node, and is recorded on the host and the Node as
 * `organisation/project/stack/name`. Parent types precede the name, as in a URN: `acme/infra/prod/acme:index:Pool::w1`.
 */
export interface OwnerParts {
    /** `organisation/project/stack`. */
    readonly stack: string;
    /** Types of the parents, the outermost first, with `$` between them; "" for none. */
    readonly parents: string;
    readonly name: string;
}

/** A name whose only `::` is part of an IPv6 address, such as `2001:db8::2` or `worker-fd00::2`. */
const IPV6_NAME = /^([^:$]*[-_./[])?([\da-f]{1,4}(:[\da-f]{1,4})*)?::([\da-f]{1,4}(:[\da-f]{1,4})*)?([-_.\]][^:]*)?$/i;

/** A name without parents follows an empty `::` if its own `::` would be read as the end of the parents. */
export function formatOwner({ stack, parents, name }: OwnerParts): string {
    const needsSeparator = parents !== "" || (name.includes("::") && !IPV6_NAME.test(name));
    return `${stack}/${needsSeparator ? `${parents}::` : ""}${name}`;
}

/** `organisation/project/stack`. */
export function stackOfOwner(owner: string): string {
    return /^[^/]*\/[^/]*\/[^/]*/.exec(owner)?.[0] ?? owner;
}

export function areInSameStack(owner: string, otherOwner: string): boolean {
    return stackOfOwner(owner) === stackOfOwner(otherOwner);
}

export function parseOwner(owner: string): OwnerParts {
    const stack = stackOfOwner(owner);
    const resourcePath = owner.slice(stack.length + 1);
    const separatorIndex = resourcePath.indexOf("::");
    if (separatorIndex < 0 || IPV6_NAME.test(resourcePath)) return { stack, parents: "", name: resourcePath };
    return { stack, parents: resourcePath.slice(0, separatorIndex), name: resourcePath.slice(separatorIndex + 2) };
}

export function nodeResourceType(kind: NodeKind): string {
    return `pulumi-nodejs:dynamic/mke:${kind === "worker" ? "WorkerNode" : "ControllerNode"}`;
}

/** Without the types of its parents. */
export function typeOfUrn(urn: string): string {
    return urn.split("::")[2]?.split("$").at(-1) ?? "";
}

export function isNodeUrn(urn: string): boolean {
    const type = typeOfUrn(urn);
    return type === nodeResourceType("controller") || type === nodeResourceType("worker");
}

/** The Pulumi URN of the node resource with this owner. */
export function buildNodeUrn(owner: string, kind: NodeKind): string {
    return buildResourceUrn(owner, nodeResourceType(kind));
}

export function buildResourceUrn(owner: string, type: string): string {
    const { stack, parents, name } = parseOwner(owner);
    return buildUrn(stack, `${parents === "" ? "" : `${parents}$`}${type}`, name);
}

/** Builds a URN. `type` must include the parents' types, as in `parentType$childType`. */
export function buildUrn(stack: string, type: string, name: string): string {
    const [, project = "", stackName = ""] = stack.split("/");
    return `urn:pulumi:${stackName}::${project}::${type}::${name}`;
}

/** Identifies a resource within a run. A worker and a controller may have the same name. */
export function nodeKey(kind: NodeKind, owner: unknown): string {
    return `${kind} ${String(owner)}`;
}
