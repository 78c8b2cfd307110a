import type { NodeObject } from "../../model/cluster";
import { isOtherMachine, type OwnershipMark, markerOf } from "../state/identity";
import { ownershipAnnotationsOf } from "./plan-common";
import type { SkipDeletePlan, RemovalSituation } from "./plan-types";
import { type Refusal, refuse } from "./refusal";

/**
 * Checks ownership before a removal (safety.md 6). A node that a newer resource of this stack has claimed is left
 * alone, and one with another owner is refused. A matching token (the random ID that each create writes to the host and
 * the Node) proves ownership even if the owner was renamed.
 */
export function checkOwnershipForRemoval(
    situation: RemovalSituation,
    node: NodeObject | undefined,
): SkipDeletePlan | Refusal | undefined {
    const { state, inputs, tokensOfThisProcess = [] } = situation;
    const marks = [markOnHost(situation), ownershipAnnotationsOf(node)].filter((mark) => mark !== undefined);
    const replacementMark = marks.find(
        ({ token }) => token !== undefined && token !== state?.token && tokensOfThisProcess.includes(token),
    );
    if (replacementMark !== undefined) {
        return { kind: "leave-alone", why: "its replacement has claimed the machine", shouldRecheck: false };
    }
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
    const otherTokenMark = marks.find(
        ({ token }) => token !== undefined && state?.token !== undefined && token !== state.token,
    );
    if (otherTokenMark === undefined) return undefined;
    return refuse(
        "the node was claimed by another resource after this one created it",
        [
            `it belongs to ${otherTokenMark.owner ?? inputs.owner}, with an ownership token that differs from the ` +
                "one in state",
        ],
        "other-owner",
    );
}

function markOnHost({ host, state }: RemovalSituation): OwnershipMark | undefined {
    return host === undefined || isOtherMachine(host, state) ? undefined : markerOf(host);
}

function hasToken({ token }: OwnershipMark, storedToken: string | undefined): boolean {
    return token !== undefined && token === storedToken;
}
