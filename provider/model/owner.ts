import type { NodeKind } from "./inputs";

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

export function ownerOf({ stack, parents, name }: OwnerParts): string {
    return `${stack}/${parents === "" ? "" : `${parents}::`}${name}`;
}

export function partsOf(owner: string): OwnerParts {
    const parts = owner.split("/");
    const [stack, rest] = [parts.slice(0, 3).join("/"), parts.slice(3).join("/")];
    const end = rest.indexOf("::");
    return { stack, parents: rest.slice(0, Math.max(end, 0)), name: end < 0 ? rest : rest.slice(end + 2) };
}

export function nodeType(kind: NodeKind): string {
    return `pulumi-nodejs:dynamic/mke:${kind === "worker" ? "WorkerNode" : "ControllerNode"}`;
}

/** The Pulumi URN of the node resource with this owner. */
export function urnOf(owner: string, kind: NodeKind): string {
    const { stack, parents, name } = partsOf(owner);
    return urnIn(stack, `${parents === "" ? "" : `${parents}$`}${nodeType(kind)}`, name);
}

/** Builds a URN. `type` must include the parents' types, as in `parentType$childType`. */
export function urnIn(stack: string, type: string, name: string): string {
    const [, project = "", stackName = ""] = stack.split("/");
    return `urn:pulumi:${stackName}::${project}::${type}::${name}`;
}

/** Identifies a resource within a run. A worker and a controller may have the same name. */
export function nodeKey(kind: NodeKind, owner: unknown): string {
    return `${kind} ${String(owner)}`;
}
