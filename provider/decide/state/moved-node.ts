/** Handles a running node whose ownership moves from one resource to another in the same stack (safety.md 6). */
import { environmentHash } from "../../model/environment";
import { desiredSha256 } from "../../model/files";
import type { HostFacts } from "../../model/host";
import { kindOf, type NodeInputs } from "../../model/inputs";
import type { DeclaredNode } from "../../model/manifest";
import { partsOf } from "../../model/owner";
import { KEEP_KEYS } from "../../model/refusals";
import { DeclaredNodeIndex } from "../../model/roster";
import { parseTaint } from "../host/taints";
import { unitAfter } from "../host/unit-flags";
import type { Facts } from "../tasks/facts";
import { markerOf } from "./identity";
import { nodeOf } from "./scenario";

type Move = Pick<Facts, "inputs" | "cluster" | "nodeName"> & { readonly host: HostFacts };

/** The previous and the new resource, if the host's ownership marker file names another resource of this stack. */
function resourcesOfMove(
    { role, owner }: NodeInputs,
    host: HostFacts | undefined,
    declared: readonly DeclaredNode[],
): Partial<Record<"from" | "to", DeclaredNode | undefined>> | undefined {
    const marked = (host && markerOf(host))?.owner ?? owner;
    if (marked === owner || partsOf(marked).stack !== partsOf(owner).stack || declared.length === 0) return undefined;
    const roster = new DeclaredNodeIndex(declared);
    const [from, to] = [marked, owner].map((one) => roster.place(kindOf(role), { owner: one }).resource);
    return { from, to };
}

/**
 * True if the host's ownership marker file names another resource of this stack that the program no longer declares.
 * This happens when a host was moved to another resource and that edit is reverted.
 */
export function mayReclaim({ inputs, host, run }: Facts): boolean {
    const sides = resourcesOfMove(inputs, host, run.departures.declared);
    return sides !== undefined && sides.from === undefined;
}

/**
 * Advice for a host that has moved between two existing resources. A Pulumi alias can only link a new resource to one
 * that has left the program. Undefined if an alias would work.
 */
export function adviceWithoutAlias({ inputs, host, run }: Facts): string | undefined {
    const { from, to } = resourcesOfMove(inputs, host, run.departures.declared) ?? {};
    if (from === undefined && to?.clusterId === undefined) return undefined;
    return `The host has moved between two existing resources, so no alias can link them. ${KEEP_KEYS}`;
}

/** Warns about the inputs that remain unapplied because taking over a node neither restarts k0s nor evicts pods. */
export function unappliedWarning({ inputs, host, cluster, nodeName }: Move): string | undefined {
    const { installFlags, taints, files, environment, k0sConfig } = inputs;
    const args = host.units[kindOf(inputs.role)]?.args.slice(1) ?? [];
    const onNode = nodeOf(host, cluster, nodeName)?.taints ?? [];
    const differs = {
        installFlags: unitAfter(args, [{ installFlags: [], taints: [] }], { installFlags, taints: [] }).needsRestart,
        taints: taints
            .map(parseTaint)
            .some((taint) => !onNode.some((one) => one.key === taint.key && one.effect === taint.effect)),
        files: Object.entries(files).some(([path, file]) => host.files?.[path]?.sum !== (desiredSha256(file) ?? "")),
        environment: Object.keys(environment).length > 0 && environmentHash(environment) !== host.environment,
        k0sConfig: k0sConfig !== undefined,
    };
    const names = Object.entries(differs).flatMap(([name, isDifferent]) => (isDifferent ? [name] : []));
    if (names.length === 0) return undefined;
    return (
        `the node was taken over as it is, without applying ${names.join(", ")}. ` +
        "To apply them, leave them out for one `pulumi up`, then add them again."
    );
}
