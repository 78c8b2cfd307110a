/**
 * Predicts whether `cluster.minControllers` refuses the delete of a controller. Pulumi runs its deletes last and in any
 * order, so a refusal is certain only if it holds in the best case: all declared controllers join, and the deletes
 * with the highest limits go first.
 */
import { findMemberByAddress, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { DepartingNode } from "../../model/program/intent";
import type { DeclaredNode } from "../../model/program/manifest";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { recordedControllers } from "../identity/recorded-nodes";
import type { Refusal } from "../plans/refusal";
import { refuseMemberRemoval } from "../removal/plan-remove";
import { predictCluster } from "./live-preview";

export interface LimitedRemoval {
    readonly node: DepartingNode;
    /** The limit that `pulumi up` applies to this removal. */
    readonly minControllers: number;
}

export interface ProgramControllers {
    /** The declared controllers that may belong to this cluster. */
    readonly declared: readonly Pick<DeclaredNode, "owner" | "host">[];
    /** The `cluster.controllers` of each one that is checked. An unknown address is undefined. */
    readonly lists: readonly (readonly (string | undefined)[])[];
    /** The addresses of the stored controllers. */
    readonly storedHosts: readonly string[];
    /** The cluster's controllers that the program has dropped or replaced, and the abandoned joins. */
    readonly departing: readonly DepartingNode[];
}

export interface MinimumForecast {
    readonly refusal: Refusal;
    readonly isCertain: boolean;
}

/** `others` are the run's other deletes that are certain to remove a controller of `cluster`. */
export function forecastMinimum(
    { node, minControllers }: LimitedRemoval,
    others: readonly LimitedRemoval[],
    program: ProgramControllers,
    cluster: ClusterFacts,
): MinimumForecast | undefined {
    const { member } = findNodeAndMember(node, cluster);
    const joined = program.declared.filter(({ host }) => !isVoter(host, cluster)).map(({ owner }) => owner);
    const refuseAfter = (removed: readonly DepartingNode[]): Refusal | undefined => {
        const predicted = predictCluster(cluster, { removed, joined });
        const refusal = member && refuseMemberRemoval(member, predicted.members, minControllers);
        // Only the limit itself is final. Other controllers may recover.
        return refusal?.failsWithoutWaiting === true ? { ...refusal, evidence: [] } : undefined;
    };
    const earlier = others.filter((other) => other.minControllers >= minControllers);
    const refusal = refuseAfter(earlier.map((other) => other.node));
    if (refusal === undefined) {
        // In the worst case, this delete comes last. A resource whose new address is unknown gives up its old node.
        const replaced = recordedControllers(cluster, []).filter(({ owner }) => joined.includes(owner));
        const leaving = [...others.map((other) => other.node), ...program.departing, ...replaced];
        const possibleRefusal = refuseAfter(leaving.filter(({ nodeName }) => nodeName !== node.nodeName));
        return possibleRefusal && { refusal: possibleRefusal, isCertain: false };
    }
    // Each new resource may take over the node of a deleted one, whose delete then changes nothing.
    const removesMember = earlier.length + 1 > joined.length;
    return { refusal, isCertain: member?.health === "healthy" && removesMember && !listsUndeclared(program, cluster) };
}

function isVoter(host: string | undefined, cluster: ClusterFacts): boolean {
    if (host === undefined) return false;
    const recorded = recordedControllers(cluster, []).find((node) => haveCommonAddress([host], [node.host]));
    const member = recorded ? findNodeAndMember(recorded, cluster).member : findMemberByAddress(cluster.members, host);
    return member?.learner === false;
}

/** True if the program lists a controller that it may yet declare, after an `await`. */
function listsUndeclared({ declared, lists, storedHosts }: ProgramControllers, cluster: ClusterFacts): boolean {
    const declaredHosts = declared.flatMap(({ host }) => host ?? []);
    const isUndeclared = (host: string | undefined): boolean =>
        host === undefined ||
        (!haveCommonAddress([host], declaredHosts) &&
            (haveCommonAddress([host], storedHosts) || !isVoter(host, cluster)));
    return lists.some((list) => list.filter(isUndeclared).length > declared.length - declaredHosts.length);
}
