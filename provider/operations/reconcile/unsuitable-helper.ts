/** The helper is chosen before any fact is known. The facts can show that a join or an update needs another one. */
import { responseOf } from "../../adapters/kube/errors";
import { isFailure } from "../../basics/errors";
import { needsOlderHelper } from "../../decide/upgrade/upgrade-by-join";
import { hasHelperBeenUpgraded } from "../../decide/upgrade/controller-versions";
import { departingControllers } from "../../decide/removal/departing-nodes";
import type { Facts } from "../../decide/tasks/facts";
import { haveCommonAddress } from "../../model/addresses";
import { findNodeByName } from "../../model/membership/node-lookup";
import { waitForOtherOperations } from "../../run/in-flight";
import type { RetryRequest } from "./retry-policy";
import type { Session } from "./session";

const FORBIDDEN = 403;

/** Requests a retry if the helper's k0s is too new for a join, or was upgraded after the session opened. */
export function avoidNewerHelper({ node }: Session, { cluster }: Pick<Facts, "cluster">): RetryRequest | undefined {
    const { inputs, avoidedHelpers } = node;
    const isUnsuitable = needsOlderHelper(inputs, cluster) || hasHelperBeenUpgraded(cluster);
    if (!isUnsuitable || avoidedHelpers.includes(cluster.helperController.address)) return undefined;
    avoidedHelpers.push(cluster.helperController.address);
    return { retryReason: "helper-newer" };
}

/** A joining controller inherits its helper's settings. Those of a failed join may be the cause, and about to change. */
export function avoidUnfinishedHelper({ node, run }: Session, { cluster }: Facts): RetryRequest | undefined {
    const { address, clusterId } = cluster.helperController;
    if (
        !hasUnfinishedJoin(run, clusterId, address) ||
        node.inputs.role === "worker" ||
        node.avoidedHelpers.includes(address)
    )
        return undefined;
    node.avoidedHelpers.push(address);
    return { retryReason: "helper-unfinished" };
}

function hasUnfinishedJoin({ outputs }: Session["run"], clusterId: string, address: string): boolean {
    const stored = outputs.controllers.listInCluster(clusterId).find(({ outs }) => outs.host === address);
    return stored?.outs.status === "joining";
}

/** One controller's settings can make its API server reject writes that the others accept, as after a failed join. */
export function avoidRejectingHelper({ node, run, cluster }: Session, error: unknown): RetryRequest | undefined {
    const { address } = cluster.helperController;
    const { hosts = [], error: firstError } = node.rejections ?? {};
    const isRejection = isFailure(error) && responseOf(error)?.code === FORBIDDEN && error.details.host === address;
    if (!isRejection || node.progress.hasStartedChanges || hosts.includes(address)) return undefined;
    const advice = `${address} has not finished its join, and its settings may reject writes. Declare that host again, with corrected \`k0sConfig\`, \`installFlags\` or \`environment\`, and run \`pulumi up\`. It can be replaced afterwards.`;
    const isJoining = hasUnfinishedJoin(run, cluster.helperControllerFacts.clusterId, address);
    const explained = isJoining ? error.withAddedAdvice(advice) : error;
    node.rejections = { hosts: [...hosts, address], error: firstError ?? explained };
    return { retryReason: "helper-rejects", error };
}

/**
 * Without a load balancer, a worker that joins or is redirected keeps its helper as its API server. So it needs a
 * controller that stays, and waits for this run's joins if there is none yet (safety.md 20).
 *
 * It cannot wait for a join that Pulumi has not started: with `--parallel 1`, that would never end. It then uses the
 * departing helper, whose delete redirects it.
 */
export function avoidDepartingHelper({ node, run, log }: Session, facts: Facts): RetryRequest | undefined {
    const { inputs, cluster, api, nodeName } = facts;
    if (inputs.role !== "worker" || api.apiAccess !== "controllers") return undefined;
    const departing = departingControllers(cluster, inputs.owner, facts.run.departures);
    if (departing.length === 0) return undefined;
    const { address, addresses } = cluster.helperController;
    const departingAddresses = departing.flatMap(({ host, peerAddress = host }) => [host, peerAddress]);
    const isDeparting = haveCommonAddress([address, ...addresses], departingAddresses);
    if (isDeparting && node.departingHelpers?.includes(address) !== true) {
        node.departingHelpers = [...(node.departingHelpers ?? []), address, ...departingAddresses];
        return { retryReason: "helper-departs" };
    }
    const listJoining = (): string[] => run.inFlight.listJoiningControllers(inputs);
    // A join that fails is undone, so a joining helper may not stay either.
    const isUnsuitable = isDeparting ? listJoining().length > 0 : listJoining().includes(address);
    // A NotReady Node can block those joins, so its repair goes first.
    if (!isUnsuitable || findNodeByName(cluster.nodes, nodeName)?.ready === false) return undefined;
    return { retryReason: "others-first", beforeRetry: () => waitForOtherOperations(listJoining, log) };
}
