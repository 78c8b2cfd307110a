import type { NodeObject } from "../../model/cluster";
import type { DeclaredNode } from "../../model/program/manifest";
import type { StoredResource } from "../../model/program/stack-state";
import type { RawObject } from "../../model/raw-object";
import { isOtherMachine, type RecordedOwnership, ownershipMarkerOf } from "../identity/identity";
import { ownershipAnnotationsOf } from "../plans/plan-common";
import type { SkipDeletePlan, RemovalSituation } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";
import { compareMachineIds } from "../../model/membership/machine-id";
import { asNonEmptyString } from "../../model/raw-object";

/**
 * Keeps a delete from erasing a node that now belongs to another resource (safety.md 6). Returns undefined if the
 * removal may proceed.
 *
 * A resource writes an ownership "mark" to a file on the host and to the Node's annotations. A mark has two values:
 *
 * - `owner`: the resource's name, as organisation/project/stack/name. A replacement has the same name.
 * - `token`: a random ID that each create generates. The token survives a rename, but a replacement gets a new token.
 */
export function checkOwnershipForRemoval(
    situation: RemovalSituation,
    node: NodeObject | undefined,
): SkipDeletePlan | Refusal | undefined {
    const { state, inputs, tokensOfThisProcess = [] } = situation;
    const marks = [markOnHost(situation), ownershipAnnotationsOf(node)].filter((mark) => mark !== undefined);
    // Pulumi normally creates a replacement before it deletes the old resource. If a resource that this process created
    // has claimed the same machine, the delete must succeed without touching the node.
    const replacementMark = marks.find(
        ({ token }) => token !== undefined && token !== state?.token && tokensOfThisProcess.includes(token),
    );
    if (replacementMark !== undefined) {
        return { kind: "leave-alone", why: "its replacement has claimed the machine", shouldRecheck: false };
    }
    // A different name means a different resource, unless the token shows that this resource was only renamed.
    const otherOwnerMark = marks.find(
        (mark) => mark.owner !== undefined && mark.owner !== inputs.owner && !hasToken(mark, state?.token),
    );
    if (otherOwnerMark !== undefined) {
        return refuse(
            "the node is not owned by this resource",
            [`it belongs to ${otherOwnerMark.owner}`],
            "other-owner",
        );
    }
    // Even under the same name, a different token means that another create has claimed the node.
    const otherTokenMark = marks.find(
        ({ token }) => token !== undefined && state?.token !== undefined && token !== state.token,
    );
    if (otherTokenMark === undefined) return undefined;
    const refusal = refuse(
        "the node was claimed by another resource after this one created it",
        [
            `it belongs to ${otherTokenMark.owner ?? inputs.owner}, with an ownership token that differs from the ` +
                "one in state",
        ],
        "other-owner",
    );
    const advice =
        "If a killed run was adding this host again, finish that with the host in the program, then remove it.";
    return { ...refusal, advice };
}

/** True if another stored resource has this stored node's machine, or if a new address in the program may lead to it. */
export function mayBeClaimed(
    node: RawObject,
    declared: readonly DeclaredNode[],
    resources: readonly StoredResource[],
): boolean {
    const others = resources.map(({ outputs }) => outputs).filter(({ token }) => token !== node["token"]);
    const hosts = new Set(others.map(({ host }) => host));
    const hasNewHost = declared.some(({ host }) => host === undefined || !hosts.has(host));
    return (
        hasNewHost ||
        others.some(
            ({ machineId }) =>
                compareMachineIds(asNonEmptyString(machineId), asNonEmptyString(node["machineId"])) !== "other",
        )
    );
}

/** Undefined if the host is unreachable or unmarked, or if a different machine has its address now. */
function markOnHost({ host, state }: RemovalSituation): RecordedOwnership | undefined {
    return host === undefined || isOtherMachine(host, state) ? undefined : ownershipMarkerOf(host);
}

function hasToken({ token }: RecordedOwnership, storedToken: string | undefined): boolean {
    return token !== undefined && token === storedToken;
}
