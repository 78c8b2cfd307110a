/** Errors that can be detected from inputs and state alone, so that the preview fails before the update starts. */
import { RefusedError } from "../basics/errors";
import { counted } from "../basics/text";
import { shareAddress } from "../model/addresses";
import { type Bag, bagOf, holdsUnknown } from "../model/bag";
import { describeShortfall, FEWER_MACHINES, STORED_LIMIT } from "../model/cascade";
import { kindOf } from "../model/inputs";
import type { DeclaredNode } from "../model/manifest";
import { unavailableLimit } from "../model/pool";
import { END_DELIBERATELY, otherClusterError } from "../model/refusals";
import type { NodeOutputs } from "../state/outputs";
import { tolerance } from "./effects";

const UNLISTED = "If the cluster has controllers that the program does not list, add them to `cluster.controllers`.";

/** A replacement that removes the old node before the new node (its successor) joins. */
export interface DeleteFirst {
    readonly old: NodeOutputs;
    readonly news: Bag;
    /** The names of the changed inputs that force the replacement. */
    readonly replaces: readonly string[];
    /** An upper bound on the number of controllers, derived from the program; undefined if unknown. */
    readonly voters: number | undefined;
    readonly minControllers: number;
    /** How many of the cluster's controllers have a delete-first replacement in this run so far, including this one. */
    readonly replacedSoFar: number;
    readonly isComponent: boolean;
}

export function refuseDeleteFirst(replacement: DeleteFirst): RefusedError | undefined {
    const { old, news, voters } = replacement;
    if (news["adopt"] === "required" && shareAddress([old.host], [String(news["host"])])) {
        const what = 'the replacement erases the host, which then could not join, because adopt is "required"';
        return notReplacedError(old, what, 'Revert the change, or set `adopt: "unmarked"`.');
    }
    if (old.role === "worker" || old.status === "joining" || voters === undefined) return undefined;
    if (voters > 1) return refuseBelowMinimum(replacement, voters);
    return notReplacedError(
        old,
        `changing ${replacement.replaces.join(", ")} erases the only controller before its successor joins, which would destroy the cluster`,
        `Revert the change, or add another controller in a separate \`pulumi up\` first. ${UNLISTED} ${END_DELIBERATELY}`,
    );
}

/**
 * Enforces `cluster.minControllers`, which applies only to removing a healthy controller. If `triggers` or `host`
 * changed, the machine may have died. It then counts as healthy only if more controllers are replaced than etcd can
 * lose: if two of three are replaced, one of the two must be healthy for the cluster to have quorum.
 */
function refuseBelowMinimum(replacement: DeleteFirst, voters: number): RefusedError | undefined {
    const { old, replaces, minControllers, replacedSoFar, isComponent } = replacement;
    if (voters - 1 >= minControllers) return undefined;
    const keepsMachine = !replaces.includes("triggers") && !replaces.includes("host");
    const isHealthy = replacedSoFar > tolerance(voters) || (keepsMachine && old.status === "ready");
    if (!isHealthy) return undefined;
    return notReplacedError(
        old,
        `changing ${replaces.join(", ")} removes the controller before its successor joins: ${describeTooFewControllers(voters - 1, minControllers)}`,
        `${minimumAdvice(voters, isComponent)} If the controller is down, run \`pulumi refresh\` first. ${UNLISTED}`,
    );
}

/**
 * Refuses if replacing machines takes too many nodes out at once. `size` is the size of the pool or control plane.
 * `away` is the number of its healthy nodes that Pulumi would have deleted at the same time, before replacing their
 * machines.
 */
export function refuseLeavingTogether(
    old: NodeOutputs,
    news: Bag,
    size: number,
    away: number,
): RefusedError | undefined {
    const { maxUnavailable = size } = bagOf(news["pool"]);
    if (away < 2 || holdsUnknown(maxUnavailable)) return undefined;
    const { minimum = size - unavailableLimit(maxUnavailable as number | string, size) } = bagOf(news[STORED_LIMIT]);
    if (typeof minimum !== "number") return undefined;
    const left = Math.max(size - away, 0);
    if (left >= minimum) return undefined;
    return new RefusedError({
        stage: "planning the replacement",
        host: old.host,
        what: describeShortfall(kindOf(old.role), left, minimum),
        advice: `${FEWER_MACHINES} If these nodes are down, run \`pulumi refresh\` first.`,
        topic: "replacement-refused",
    });
}

/** Returns a notice for the preview if `minControllers` permits the replacement only for an unhealthy controller. */
export function limitNote({ voters, minControllers, isComponent }: DeleteFirst): string | undefined {
    if (voters === undefined || voters - 1 >= minControllers) return undefined;
    return `refused if the controller is healthy: ${describeTooFewControllers(voters - 1, minControllers)}. ${minimumAdvice(voters, isComponent)}`;
}

function minimumAdvice(voters: number, isComponent: boolean): string {
    return isComponent
        ? `Set \`strategy: "in-place"\`, which replaces one controller at a time, and keep \`cluster.minControllers\` at ${voters - 1} or unset.`
        : `Lower \`cluster.minControllers\` to ${voters - 1}.`;
}

/**
 * Refuses to shrink a control plane from `before` to `after` hosts, below `minControllers`. Removing unhealthy
 * controllers is allowed, so this refuses only if more leave than can be unhealthy while etcd has quorum. For example,
 * 3 → 2 may drop a dead controller, but 3 → 1 must drop a healthy one.
 */
export function refuseShrinking(before: number, after: number, minControllers: number): RefusedError | undefined {
    if (after >= minControllers || before - after <= tolerance(before)) return undefined;
    return new RefusedError({
        stage: "planning the removal",
        what: `\`hosts\` shrinks from ${before} to ${after}: ${describeTooFewControllers(after, minControllers)}`,
        advice: `No controller was removed. Put the hosts back, or lower \`cluster.minControllers\`. ${UNLISTED}`,
        topic: "quorum",
    });
}

export function describeTooFewControllers(left: number, minControllers: number): string {
    return `${counted(left, "controller")} would be left, fewer than cluster.minControllers (${minControllers})`;
}

/**
 * Refuses an update whose new `cluster` input refers to a different cluster. `listed` holds the addresses in that
 * input.
 */
export function refuseMove(
    old: NodeOutputs,
    news: Bag,
    listed: readonly string[],
    declared: () => readonly DeclaredNode[],
): RefusedError | undefined {
    const { id } = bagOf(news["cluster"]);
    if (old.clusterId === undefined) return undefined;
    if (typeof id === "string" && !holdsUnknown(id))
        return id === old.clusterId ? undefined : otherClusterError(old, id);
    const joined = declared().filter(({ kind, progress }) => kind === "controller" && progress === "joined");
    const clusters = listed.map((host) => joined.find((one) => shareAddress([one.host ?? ""], [host]))?.clusterId);
    const [other] = clusters;
    const isOther = other !== undefined && other !== old.clusterId && clusters.every((one) => one === other);
    return isOther ? otherClusterError(old, other) : undefined;
}

function notReplacedError({ host }: NodeOutputs, what: string, advice: string): RefusedError {
    const stage = "planning the replacement";
    return new RefusedError({
        stage,
        host,
        what,
        advice: `The node was not changed. ${advice}`,
        topic: "replacement-refused",
    });
}
