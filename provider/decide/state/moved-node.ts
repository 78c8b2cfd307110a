/**
 * Handles a running node that passes from one Pulumi resource to another in the same stack (safety.md 6).
 *
 * For example, the user moves host w1 from resource `a` to resource `b`. A marker file on w1 still records `a` as the
 * owner. The user can link the two resources with a Pulumi alias, or let `b` claim the node with `adopt: "takeOver"`.
 */
import type { NodeTaint } from "../../model/cluster";
import { environmentHash } from "../../model/environment";
import { desiredSha256 } from "../../model/files";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import type { DeclaredNode } from "../../model/manifest";
import { parseOwner } from "../../model/owner";
import { KEEP_KEYS_ADVICE } from "../../model/refusals";
import { DeclaredNodeIndex } from "../../model/declared-node-index";
import { parseTaint } from "../host/taints";
import { mergeUnitArgs } from "../host/unit-flags";
import type { Facts } from "../tasks/facts";
import { ownershipMarkerOf } from "./identity";
import { findNodeOfHost } from "./scenario";

type TakeOverFacts = Pick<Facts, "inputs" | "cluster" | "nodeName"> & { readonly host: HostFacts };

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
 * resource, and the new resource is not in the Pulumi state yet.
 */
export function adviceIfAliasImpossible({ inputs, host, run }: Facts): string | undefined {
    const { from, to } = findOldAndNewResource(inputs, host, run.departures.declaredNodes) ?? {};
    // A declared resource has a cluster ID only if it already exists.
    if (from === undefined && to?.clusterId === undefined) return undefined;
    return `The host has moved between two existing resources, so no alias can link them. ${KEEP_KEYS_ADVICE}`;
}

/** Warns about the inputs that remain unapplied because taking over a node neither restarts k0s nor evicts pods. */
export function unappliedInputsWarning({ inputs, host, cluster, nodeName }: TakeOverFacts): string | undefined {
    const { installFlags, taints, files, environment, k0sConfig } = inputs;
    const args = host.units[nodeKindOf(inputs.role)]?.args.slice(1) ?? [];
    const nodeTaints = findNodeOfHost(host, cluster, nodeName)?.taints ?? [];
    const isMissingOnNode = ({ key, effect }: NodeTaint): boolean =>
        !nodeTaints.some((nodeTaint) => nodeTaint.key === key && nodeTaint.effect === effect);
    const differsByInput = {
        // The flags differ if adding them to the k0s service's arguments would require a restart. The empty lists mean
        // that there are no earlier flags to remove, and that taints are compared separately.
        installFlags: mergeUnitArgs(args, [{ installFlags: [], taints: [] }], { installFlags, taints: [] })
            .needsRestart,
        taints: taints.map(parseTaint).some(isMissingOnNode),
        files: Object.entries(files).some(([path, file]) => host.files?.[path]?.sum !== (desiredSha256(file) ?? "")),
        environment: Object.keys(environment).length > 0 && environmentHash(environment) !== host.environment,
        // This input is not compared with the host, so any value counts as unapplied.
        k0sConfig: k0sConfig !== undefined,
    };
    const names = Object.entries(differsByInput)
        .filter(([, isDifferent]) => isDifferent)
        .map(([name]) => name);
    if (names.length === 0) return undefined;
    return (
        `the node was taken over as it is, without applying ${names.join(", ")}. ` +
        "To apply them, leave them out for one `pulumi up`, then add them again."
    );
}
