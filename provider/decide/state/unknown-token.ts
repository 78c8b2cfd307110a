import type { HostFacts } from "../../model/host";
import type { AddPlan } from "../plans/plan";
import { ownershipMarkerOf } from "./identity";

/**
 * Warns if a fully joined node is marked with this resource's name, but with a token (a random ID generated when a
 * resource is created) that the stack has never seen. Either a stack of the same name on another Pulumi backend owns
 * the node, or a create was killed before Pulumi saved it. The two cannot be told apart, and the second must succeed,
 * so this is not a refusal (safety.md 6).
 */
export function unknownTokenWarning(
    { ownership, steps, resumedOperation }: AddPlan,
    host: HostFacts,
    knownTokens: readonly string[],
): string | undefined {
    if (ownership.ownedBy !== "this-resource" || ownership.token !== "other") return undefined;
    if (steps.kind === "join" || resumedOperation !== undefined) return undefined;
    const marker = ownershipMarkerOf(host);
    if (marker !== undefined && knownTokens.includes(marker.token)) return undefined;
    return (
        "taking over a node that is marked with this resource's name, but with an ownership token that is not in this stack's state. " +
        "This is expected after an interrupted `pulumi up` or lost state. Otherwise a stack of the same name on another backend " +
        "manages this node too: run `pulumi state delete` for it in one stack and remove it from that program, then `pulumi up --refresh` in the other."
    );
}
