import type { NodeObject, NodeTaint } from "../../model/cluster";
import { TAINTS_ANNOTATION } from "./names";

/** A patch for the Node. An undefined field needs no change. */
export interface TaintsChange {
    readonly taints: readonly NodeTaint[] | undefined;
    /** The new value of `TAINTS_ANNOTATION`; null deletes it. */
    readonly annotation: string | null | undefined;
}

/**
 * Reconciles the Node's taints with the inputs. A taint is removed only if the Node's `TAINTS_ANNOTATION` or `previous`
 * lists it. If `all` is true, as after a change of the input, every wanted taint is set. Otherwise a taint is set only
 * if the Node already has it or pulumi-mke set it before, because adopting an existing node must not evict pods.
 */
export function taintsAfter(
    { taints: found, annotations }: Pick<NodeObject, "taints" | "annotations">,
    {
        wanted,
        previous,
        all,
    }: { readonly wanted: readonly string[]; readonly previous: readonly string[]; readonly all: boolean },
): TaintsChange {
    const noted = managedTaintsIn(annotations);
    const isManaged = (taint: NodeTaint): boolean =>
        all || noted.includes(identityOf(taint)) || found.some((one) => isSameTaint(one, taint));
    const managed = wanted.map(parseTaint).filter(isManaged);
    const identities = managed.map(identityOf);
    const earlier = [...noted, ...previous.map(parseTaint).map(identityOf)];
    const isKept = (taint: NodeTaint): boolean =>
        identities.includes(identityOf(taint))
            ? managed.some((one) => isSameTaint(one, taint))
            : !earlier.includes(identityOf(taint));
    const kept = found.filter(isKept);
    const added = managed.filter((taint) => !kept.some((one) => isSameTaint(one, taint)));
    const annotation = managed.length === 0 ? null : identities.join(",");
    return {
        taints: kept.length === found.length && added.length === 0 ? undefined : [...kept, ...added],
        annotation: (annotations[TAINTS_ANNOTATION] ?? null) === annotation ? undefined : annotation,
    };
}

/** Describes each managed taint that was removed from the Node or given another value. */
export function taintDrift(node: NodeObject | undefined, wanted: readonly string[]): string[] {
    if (node === undefined) return [];
    const noted = managedTaintsIn(node.annotations);
    return wanted
        .map(parseTaint)
        .filter((taint) => noted.includes(identityOf(taint)) && !node.taints.some((one) => isSameTaint(one, taint)))
        .map((taint) => `taint ${identityOf(taint)} of Node ${node.name} differs from the program`);
}

function managedTaintsIn(annotations: NodeObject["annotations"]): string[] {
    return annotations[TAINTS_ANNOTATION]?.split(",") ?? [];
}

/** `key=value:Effect` or `key:Effect`. */
export function parseTaint(text: string): NodeTaint {
    const [, key = "", value, effect = ""] = /^([^=:]+)(?:=([^:]*))?:(.+)$/.exec(text) ?? [];
    return { key, effect, ...(value === undefined || value === "" ? {} : { value }) };
}

export function identityOf({ key, effect }: NodeTaint): string {
    return `${key}:${effect}`;
}

function isSameTaint(a: NodeTaint, b: NodeTaint): boolean {
    return identityOf(a) === identityOf(b) && (a.value ?? "") === (b.value ?? "");
}
