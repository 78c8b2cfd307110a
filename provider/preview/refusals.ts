/** Errors that can be detected from inputs and state alone, so that the preview fails before the update starts. */
import { RefusedError } from "../basics/errors";
import { formatCount } from "../basics/text";
import { haveCommonAddress } from "../model/addresses";
import { type Bag, bagOf, containsUnknown } from "../model/bag";
import { describeShortfall, ONE_MACHINE_PER_RUN_ADVICE, CASCADE_LIMIT_INPUT } from "../model/cascade";
import { nodeKindOf } from "../model/inputs";
import type { DeclaredNode } from "../model/manifest";
import { resolveMaxUnavailable } from "../model/pool";
import { DESTROY_CLUSTER_ADVICE, otherClusterError } from "../model/refusals";
import type { NodeOutputs } from "../state/outputs";
import { faultTolerance } from "./effects";

const UNLISTED_CONTROLLERS_ADVICE =
    "If the cluster has controllers that the program does not list, add them to `cluster.controllers`.";

/** A replacement that removes the old node before the new node (its successor) joins. */
export interface DeleteFirstReplacement {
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

export function refuseDeleteFirst(replacement: DeleteFirstReplacement): RefusedError | undefined {
    const { old, news, voters } = replacement;
    if (news["adopt"] === "required" && haveCommonAddress([old.host], [String(news["host"])])) {
        const what = 'the replacement erases the host, which then could not join, because adopt is "required"';
        return notReplacedError(old, what, 'Revert the change, or set `adopt: "unmarked"`.');
    }
    if (old.role === "worker" || old.status === "joining" || voters === undefined) return undefined;
    if (voters > 1) return refuseBelowMinimum(replacement, voters);
    return notReplacedError(
        old,
        `changing ${replacement.replaces.join(", ")} erases the only controller before its successor joins, which would destroy the cluster`,
        `Revert the change, or add another controller in a separate \`pulumi up\` first. ${UNLISTED_CONTROLLERS_ADVICE} ${DESTROY_CLUSTER_ADVICE}`,
    );
}

/**
 * Enforces `cluster.minControllers`, which applies only to removing a healthy controller. If `triggers` or `host`
 * changed, the machine may have died. It then counts as healthy only if more controllers are replaced than etcd can
 * lose: if two of three are replaced, one of the two must be healthy for the cluster to have quorum.
 */
function refuseBelowMinimum(replacement: DeleteFirstReplacement, voters: number): RefusedError | undefined {
    const { old, replaces, minControllers, replacedSoFar, isComponent } = replacement;
    if (voters - 1 >= minControllers) return undefined;
    const keepsMachine = !replaces.includes("triggers") && !replaces.includes("host");
    const isHealthy = replacedSoFar > faultTolerance(voters) || (keepsMachine && old.status === "ready");
    if (!isHealthy) return undefined;
    return notReplacedError(
        old,
        `changing ${replaces.join(", ")} removes the controller before its successor joins: ${describeTooFewControllers(voters - 1, minControllers)}`,
        `${minControllersAdvice(voters, isComponent)} If the controller is down, run \`pulumi refresh\` first. ${UNLISTED_CONTROLLERS_ADVICE}`,
    );
}

/**
 * Refuses if replacing machines takes too many nodes out at once. `size` is the size of the pool or control plane.
 * `unavailableCount` is the number of its healthy nodes that Pulumi would have deleted at the same time, before
 * replacing their machines.
 */
export function refuseTooManyUnavailable(
    old: NodeOutputs,
    news: Bag,
    size: number,
    unavailableCount: number,
): RefusedError | undefined {
    const { maxUnavailable = size } = bagOf(news["pool"]);
    if (unavailableCount < 2 || containsUnknown(maxUnavailable)) return undefined;
    const { minimum = size - resolveMaxUnavailable(maxUnavailable as number | string, size) } = bagOf(
        news[CASCADE_LIMIT_INPUT],
    );
    if (typeof minimum !== "number") return undefined;
    const remainingCount = Math.max(size - unavailableCount, 0);
    if (remainingCount >= minimum) return undefined;
    return new RefusedError({
        stage: "planning the replacement",
        host: old.host,
        what: describeShortfall(nodeKindOf(old.role), remainingCount, minimum),
        advice: `${ONE_MACHINE_PER_RUN_ADVICE} If these nodes are down, run \`pulumi refresh\` first.`,
        topic: "replacement-refused",
    });
}

/** Returns a notice for the preview if `minControllers` permits the replacement only for an unhealthy controller. */
export function minControllersNotice({
    voters,
    minControllers,
    isComponent,
}: DeleteFirstReplacement): string | undefined {
    if (voters === undefined || voters - 1 >= minControllers) return undefined;
    return `refused if the controller is healthy: ${describeTooFewControllers(voters - 1, minControllers)}. ${minControllersAdvice(voters, isComponent)}`;
}

function minControllersAdvice(voters: number, isComponent: boolean): string {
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
    if (after >= minControllers || before - after <= faultTolerance(before)) return undefined;
    return new RefusedError({
        stage: "planning the removal",
        what: `\`hosts\` shrinks from ${before} to ${after}: ${describeTooFewControllers(after, minControllers)}`,
        advice: `No controller was removed. Put the hosts back, or lower \`cluster.minControllers\`. ${UNLISTED_CONTROLLERS_ADVICE}`,
        topic: "quorum",
    });
}

export function describeTooFewControllers(remainingCount: number, minControllers: number): string {
    return `${formatCount(remainingCount, "controller")} would be left, fewer than cluster.minControllers (${minControllers})`;
}

/**
 * Refuses an update whose new `cluster` input refers to a different cluster. `listedHosts` holds the addresses in that
 * input.
 */
export function refuseClusterChange(
    old: NodeOutputs,
    news: Bag,
    listedHosts: readonly string[],
    getDeclaredNodes: () => readonly DeclaredNode[],
): RefusedError | undefined {
    const { id } = bagOf(news["cluster"]);
    if (old.clusterId === undefined) return undefined;
    if (typeof id === "string" && !containsUnknown(id))
        return id === old.clusterId ? undefined : otherClusterError(old, id);
    const joinedControllers = getDeclaredNodes().filter(
        ({ kind, progress }) => kind === "controller" && progress === "joined",
    );
    const clusterIds = listedHosts.map(
        (host) => joinedControllers.find((candidate) => haveCommonAddress([candidate.host ?? ""], [host]))?.clusterId,
    );
    const [listedClusterId] = clusterIds;
    const isOtherCluster =
        listedClusterId !== undefined &&
        listedClusterId !== old.clusterId &&
        clusterIds.every((candidate) => candidate === listedClusterId);
    return isOtherCluster ? otherClusterError(old, listedClusterId) : undefined;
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
