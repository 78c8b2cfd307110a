/** Handles a running node whose ownership moves from one resource to another in the same stack (safety.md 6). */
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
import { markerOf } from "./identity";
import { findNodeOfHost } from "./scenario";

type TakeOverFacts = Pick<Facts, "inputs" | "cluster" | "nodeName"> & { readonly host: HostFacts };

/** The previous and the new resource, if the host's ownership marker file names another resource of this stack. */
function findOldAndNewResource(
    { role, owner }: NodeInputs,
    host: HostFacts | undefined,
    declared: readonly DeclaredNode[],
): Partial<Record<"from" | "to", DeclaredNode | undefined>> | undefined {
    const markerOwner = (host && markerOf(host))?.owner ?? owner;
    if (markerOwner === owner || parseOwner(markerOwner).stack !== parseOwner(owner).stack || declared.length === 0)
        return undefined;
    const declaredIndex = new DeclaredNodeIndex(declared);
    const [from, to] = [markerOwner, owner].map(
        (resourceOwner) => declaredIndex.match(nodeKindOf(role), { owner: resourceOwner }).resource,
    );
    return { from, to };
}

/**
 * True if the host's ownership marker file names another resource of this stack that the program no longer declares.
 * This happens when a host was moved to another resource and that edit is reverted.
 */
export function mayReclaim({ inputs, host, run }: Facts): boolean {
    const resources = findOldAndNewResource(inputs, host, run.departures.declaredNodes);
    return resources !== undefined && resources.from === undefined;
}

/**
 * Advice for a host that has moved between two existing resources. A Pulumi alias can only link a new resource to one
 * that has left the program. Undefined if an alias would work.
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
    const differsByInput = {
        installFlags: mergeUnitArgs(args, [{ installFlags: [], taints: [] }], { installFlags, taints: [] })
            .needsRestart,
        taints: taints
            .map(parseTaint)
            .some(
                (taint) =>
                    !nodeTaints.some((nodeTaint) => nodeTaint.key === taint.key && nodeTaint.effect === taint.effect),
            ),
        files: Object.entries(files).some(([path, file]) => host.files?.[path]?.sum !== (desiredSha256(file) ?? "")),
        environment: Object.keys(environment).length > 0 && environmentHash(environment) !== host.environment,
        k0sConfig: k0sConfig !== undefined,
    };
    const names = Object.entries(differsByInput).flatMap(([name, isDifferent]) => (isDifferent ? [name] : []));
    if (names.length === 0) return undefined;
    return (
        `the node was taken over as it is, without applying ${names.join(", ")}. ` +
        "To apply them, leave them out for one `pulumi up`, then add them again."
    );
}
