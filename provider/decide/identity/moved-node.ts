/**
 * Handles a running node that passes from one Pulumi resource to another in the same stack (safety.md 6).
 *
 * For example, the user moves host w1 from resource `a` to resource `b`. The marker on w1 still records `a` as the
 * owner. The user can link the two resources with a Pulumi alias, or let `b` claim the node with `adopt: "takeOver"`.
 */
import { adviceText } from "../../basics/errors";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import type { DeclaredNode } from "../../model/program/manifest";
import { parseOwner } from "../../model/program/owner";
import { KEEP_KEYS_ADVICE } from "../../model/refusals";
import { DeclaredNodeIndex } from "../../model/program/declared-node-index";
import type { Facts } from "../tasks/facts";
import { ownershipMarkerOf } from "./identity";

/**
 * Looks up two resources among those that the Pulumi program declares: `from` is the owner in the host's marker file,
 * and `to` is the resource with these inputs. Each is undefined if the program does not declare it.
 *
 * Returns undefined if the marker does not name another resource of this stack, or if no declared resources are known.
 */
function findOldAndNewResource(
    { role, owner }: NodeInputs,
    host: HostFacts | undefined,
    declared: readonly DeclaredNode[],
): Partial<Record<"from" | "to", DeclaredNode | undefined>> | undefined {
    const markerOwner = (host && ownershipMarkerOf(host))?.owner ?? owner;
    const isOtherResourceOfStack = markerOwner !== owner && parseOwner(markerOwner).stack === parseOwner(owner).stack;
    if (!isOtherResourceOfStack || declared.length === 0) return undefined;
    const declaredIndex = new DeclaredNodeIndex(declared);
    return {
        from: declaredIndex.match(nodeKindOf(role), { owner: markerOwner }).resource,
        to: declaredIndex.match(nodeKindOf(role), { owner }).resource,
    };
}

/**
 * True if this resource may take its node back, because the owner in the marker file has left the program. For example,
 * `b` took w1 over from `a`, and the user then reverted the program, so that it declares only `a` again.
 */
export function mayReclaim({ inputs, host, run }: Facts): boolean {
    const resources = findOldAndNewResource(inputs, host, run.departures.declaredNodes);
    return resources !== undefined && resources.from === undefined;
}

/**
 * Returns the advice for a create that is refused because another resource of this stack owns the node. Returns
 * undefined if an alias would solve the problem. An alias works only if the program no longer declares the old
 * resource, and the state has the old resource but not the new one.
 */
export function adviceIfAliasImpossible({ inputs, host, run }: Facts): string | undefined {
    const resources = findOldAndNewResource(inputs, host, run.departures.declaredNodes);
    if (resources === undefined) return undefined;
    const operation = host?.marker?.operation;
    if (operation?.kind === "add")
        return adviceText([
            `Its join as ${JSON.stringify(parseOwner(operation.owner).name)} was interrupted, so the state may ` +
                "have nothing that an alias could rename.",
            'Set `adopt: "takeOver"` for one `pulumi up`, which finishes the join under the new name.',
        ]);
    const { from, to } = resources;
    // A declared resource has a cluster ID only if it already exists.
    if (from === undefined && to?.clusterId === undefined) return undefined;
    return `The host has moved between two existing resources, so no alias can link them. ${KEEP_KEYS_ADVICE}`;
}
