/** Errors that can be detected from inputs and state alone, so that the preview fails before the update starts. */
import { formatMessage } from "../basics/message";
import { RefusedError } from "../basics/errors";
import { formatCount } from "../basics/text";
import { haveCommonAddress } from "../model/addresses";
import { poolOf } from "../model/options/defaults";
import { type RawObject, objectOrEmpty, containsUnknown } from "../model/raw-object";
import {
    CONTROLLERS_AT_ONCE,
    describeShortfall,
    leavesAlone,
    TAKE_TURNS_ADVICE,
    CASCADE_LIMIT_INPUT,
} from "../model/program/cascade";
import { nodeKindOf } from "../model/inputs";
import type { DeclaredNode } from "../model/program/manifest";
import { resolveMaxUnavailable } from "../model/rollout/pool";
import { DESTROY_CLUSTER_ADVICE, otherClusterError, notReplacedError } from "../model/refusals";
import type { NodeOutputs } from "../state/outputs";
import { faultTolerance } from "./effects";

const UNLISTED_CONTROLLERS_ADVICE =
    "If the cluster has controllers that the program does not list, add them to `cluster.controllers`.";

/** A replacement that removes the old node before the new node (its successor) joins. */
export interface DeleteFirstReplacement {
    readonly old: NodeOutputs;
    readonly news: RawObject;
    /** The names of the changed inputs that force the replacement. */
    readonly replaces: readonly string[];
    /** The most controllers (etcd voters) that the cluster can have according to the program; undefined if unknown. */
    readonly voters: number | undefined;
    readonly minControllers: number;
    /** How many of the cluster's controllers have a delete-first replacement in this run so far, including this one. */
    readonly replacedSoFar: number;
    /** The node belongs to a component, such as `MkeControlPlane`, rather than being a standalone resource. */
    readonly isComponent: boolean;
}

/** Refuses the replacement if the host could not join again, or if too few controllers would be left meanwhile. */
export function refuseDeleteFirst(replacement: DeleteFirstReplacement): RefusedError | undefined {
    const { old, news, voters } = replacement;
    if (news["adopt"] === "required" && haveCommonAddress([old.host], [String(news["host"])])) {
        const what = 'the replacement erases the host, which then could not join, because adopt is "required"';
        return notReplacedError(old.host, what, 'Revert the change, or set `adopt: "unmarked"`.');
    }
    // The status "joining" means that the old node never finished its join.
    if (old.role === "worker" || old.status === "joining" || voters === undefined) return undefined;
    if (voters > 1) return refuseBelowMinimum(replacement, voters);
    return notReplacedError(
        old.host,
        `changing ${replacement.replaces.join(", ")} erases the only controller before its successor joins, which would destroy the cluster`,
        [
            "Revert the change, or add another controller in a separate `pulumi up` first.",
            UNLISTED_CONTROLLERS_ADVICE,
            DESTROY_CLUSTER_ADVICE,
        ],
    );
}

/**
 * Enforces `cluster.minControllers`. That limit blocks only the removal of a healthy controller. This check does not
 * contact the cluster, so it assumes that the controller is healthy in two cases:
 * - More controllers are replaced than etcd can lose. If c1 and c2 of three controllers are replaced, at least one of
 *   the two must be healthy, or etcd would have no quorum.
 * - The stored status is "ready", and the machine stays the same. A change of `triggers` or `host` may mean that the
 *   machine has died since the status was stored.
 */
function refuseBelowMinimum(replacement: DeleteFirstReplacement, voters: number): RefusedError | undefined {
    const { old, replaces, minControllers, replacedSoFar, isComponent } = replacement;
    if (voters - 1 >= minControllers) return undefined;
    const keepsMachine = !replaces.includes("triggers") && !replaces.includes("host");
    const isPresumedHealthy = replacedSoFar > faultTolerance(voters) || (keepsMachine && old.status === "ready");
    if (!isPresumedHealthy) return undefined;
    return notReplacedError(old.host, describeTooFewControllers(voters - 1, minControllers), [
        minControllersAdvice(voters, isComponent),
        "If the controller is down, run `pulumi refresh` first.",
        UNLISTED_CONTROLLERS_ADVICE,
    ]).withDetails({ evidence: `changing ${replaces.join(", ")} removes the controller before its successor joins` });
}

/**
 * Refuses to replace too many VMs at once. When a VM is replaced with `deleteBeforeReplace`, Pulumi first deletes the
 * node that depends on it (a "cascade"). A new image for the VMs of w1, w2 and w3 could thus delete all three nodes
 * together. A single node is never refused here.
 *
 * `size` is the number of nodes in the worker pool or control plane. `unavailableCount` is the number of its healthy
 * nodes that would be missing at the same time. Controllers leave one at a time, unless the program sets a minimum.
 */
export function refuseTooManyUnavailable(
    old: NodeOutputs,
    news: RawObject,
    size: number | undefined,
    unavailableCount: number,
): RefusedError | undefined {
    if (unavailableCount < 2) return undefined;
    const refusal = (what: string): RefusedError =>
        new RefusedError({
            stage: "planning the replacement",
            host: old.host,
            what,
            advice: [TAKE_TURNS_ADVICE, "If these nodes are down, run `pulumi refresh` first."],
            topic: "replacement-refused",
        });
    if (old.role !== "worker" && leavesAlone(news)) return refusal(CONTROLLERS_AT_ONCE);
    const { maxUnavailable = size } = objectOrEmpty(old.role === "worker" && poolOf(news));
    if (size === undefined || containsUnknown(maxUnavailable)) return undefined;
    // `minimum` nodes must stay. The component may pass that number in a hidden input.
    const {
        minimum = old.role === "worker"
            ? size - resolveMaxUnavailable(maxUnavailable as number | string, size)
            : objectOrEmpty(news["cluster"])["minControllers"],
    } = objectOrEmpty(news[CASCADE_LIMIT_INPUT]);
    // If no controller may leave at all, `refuseBelowMinimum` has the better advice.
    if (old.role !== "worker" && news[CASCADE_LIMIT_INPUT] === undefined && minimum === size) return undefined;
    const remainingCount = Math.max(size - unavailableCount, 0);
    if (typeof minimum !== "number" || remainingCount >= minimum) return undefined;
    return refusal(describeShortfall(nodeKindOf(old.role), remainingCount, minimum));
}

/** Returns a notice for the preview if `minControllers` permits the replacement only for an unhealthy controller. */
export function minControllersNotice({
    voters,
    minControllers,
    isComponent,
}: DeleteFirstReplacement): string | undefined {
    if (voters === undefined || voters - 1 >= minControllers) return undefined;
    return formatMessage({
        what: `refused if the controller is healthy: ${describeTooFewControllers(voters - 1, minControllers)}`,
        advice: minControllersAdvice(voters, isComponent),
    });
}

function minControllersAdvice(voters: number, isComponent: boolean): string {
    return isComponent
        ? `Set \`strategy: "in-place"\`, which replaces one controller at a time, and keep \`cluster.minControllers\` at ${voters - 1} or unset.`
        : `Lower \`cluster.minControllers\` to ${voters - 1}.`;
}

/**
 * Refuses to shrink a control plane from `before` to `after` hosts if `after` is below `minControllers`. That limit
 * does not block the removal of unhealthy controllers, so this refuses only if a healthy controller is certain to be
 * removed. For example, a cluster of three that has quorum has at most one dead controller. So 3 → 2 may drop only the
 * dead controller, but 3 → 1 must drop a healthy controller.
 */
export function refuseShrinking(before: number, after: number, minControllers: number): RefusedError | undefined {
    if (after >= minControllers || before - after <= faultTolerance(before)) return undefined;
    return new RefusedError({
        stage: "planning the removal",
        what: `\`hosts\` shrinks from ${before} to ${after}: ${describeTooFewControllers(after, minControllers)}`,
        advice: [
            "No controller was removed.",
            "Put the hosts back, or lower `cluster.minControllers`.",
            UNLISTED_CONTROLLERS_ADVICE,
        ],
        concern: "quorum",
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
    news: RawObject,
    listedHosts: readonly string[],
    getDeclaredNodes: () => readonly DeclaredNode[],
): RefusedError | undefined {
    const { id } = objectOrEmpty(news["cluster"]);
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
