/**
 * Deletes nodes whose cluster no longer exists (safety.md 24).
 *
 * An ordinary delete needs the Kubernetes API and etcd. With `onLastController: "reset"`, however, deleting the last
 * controller destroys the cluster. Pulumi may still have to delete a worker afterwards, or to repeat the controller's
 * delete after an interruption. All that remains for such a delete is to reset the host, which erases k0s from it.
 */
import { adviceToPaste } from "../../basics/message";
import type { HostView } from "../../adapters/host";
import {
    ConnectionError,
    isFailure,
    type MkeError,
    NO_CONNECTION,
    reasonOf,
    recover,
    UNREACHABLE,
} from "../../basics/errors";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { isErased } from "../../decide/identity/unclaimed-host";
import { isInterruptedClusterDestroy, planAfterClusterDestroy } from "../../decide/removal/last-controller";
import { isRefusal, toRefusedError } from "../../decide/plans/refusal";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { buildNodeUrn } from "../../model/program/owner";
import { resetAfterClusterDestroy } from "../../pipelines/destroy-cluster";
import { describeSkippedHooks } from "../../stages/hooks";
import { newProgress } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import type { ManagedNode, NodeWithState } from "../reconcile/session";
import { shortTimeoutSeconds, logOf, hostContextOf, openTarget, probeTarget } from "../reconcile/target";

const TYPE_PREFIX = "pulumi-nodejs:dynamic/mke:";

/**
 * Completes the delete and returns true if the cluster is known to be destroyed. Either this run destroyed the cluster,
 * or the marker shows that an earlier run was interrupted while doing so. Otherwise returns false and changes nothing.
 */
export async function deleteIfClusterDestroyed(node: NodeWithState): Promise<boolean> {
    const { inputs, run, state } = node;
    const wasDestroyedInRun = state.clusterId !== undefined && run.clusterOf(state.clusterId).isDestroyed;
    // Only a controller that was allowed to destroy the cluster can have such a marker.
    if (!wasDestroyedInRun && !mayDestroyCluster(inputs)) return false;
    const target = openTarget(node);
    const hostFacts = await (wasDestroyedInRun ? probeIfReachable(target, node) : probeWithShortTimeout(target, node));
    const isDestroyed = wasDestroyedInRun || (hostFacts !== undefined && isInterruptedClusterDestroy(hostFacts, state));
    if (!isDestroyed) return false;
    if (hostFacts === undefined) skipResetOrRefuse(inputs);
    else await resetIfOwned(node, target, hostFacts);
    return true;
}

function mayDestroyCluster({ role, onLastController }: NodeInputs): boolean {
    return role !== "worker" && onLastController === "reset";
}

/**
 * For a delete that found no cluster on any controller: true if this controller's host is already reset. That happens
 * if a run is killed after it deletes the last controller's marker file, but before Pulumi saves the state.
 */
export async function wasResetByClusterDestroy(node: NodeWithState): Promise<boolean> {
    const { inputs, state } = node;
    if (!mayDestroyCluster(inputs)) return false;
    const hostFacts = await probeIfReachable(openTarget(node), node);
    if (hostFacts === undefined || !isErased(hostFacts, state)) return false;
    logOf(inputs).line("its host is already reset, and no controller of its cluster is left", "quiet");
    return true;
}

/**
 * Destroys the cluster by resetting its only controller, whose k0s cannot start. Called only if the node has both
 * `onLastController: "reset"` and `onUnreachable: "remove-from-cluster"`. `error` says why k0s cannot start.
 */
export async function resetSoleController(node: NodeWithState, error: MkeError): Promise<void> {
    const target = openTarget(node);
    const hostFacts = await probeIfReachable(target, node);
    if (hostFacts === undefined) throw error;
    logOf(node.inputs).line(
        `${reasonOf(error)}: removing this controller destroys the cluster; could not check for remaining Nodes`,
    );
    await resetIfOwned(node, target, hostFacts);
    node.run.clusterOf(node.state.clusterId).isDestroyed = true;
}

/** Resets the host if it provably still belongs to this Pulumi resource. Otherwise logs why the host is left alone. */
async function resetIfOwned({ inputs, state }: NodeWithState, target: HostView, hostFacts: HostFacts): Promise<void> {
    const plan = planAfterClusterDestroy(hostFacts, inputs, state);
    if (isRefusal(plan)) throw toRefusedError(plan, inputs.host);
    if (plan.kind === "leave-alone") {
        logSkippedReset(inputs, `its cluster was destroyed; skipping the reset of ${inputs.host}: ${plan.why}`);
        return;
    }
    // The reset is the last part of a removal, so the host counts as already changed.
    const progress = { ...newProgress(state.installedBinary), hasStartedChanges: true, hostChanged: true };
    await resetAfterClusterDestroy({
        ...hostContextOf(target, inputs, hostFacts),
        progress,
        isLastController: inputs.role !== "worker",
    });
}

function probeIfReachable(target: HostView, node: ManagedNode): Promise<HostFacts | undefined> {
    return recover(probeTarget(target, node), NO_CONNECTION, () => undefined);
}

/**
 * Reads the host's state, or returns undefined if the host is not reachable within a short time. The caller then
 * continues with the ordinary delete, which can ask the cluster whether the host is dead.
 */
function probeWithShortTimeout(target: HostView, node: ManagedNode): Promise<HostFacts | undefined> {
    const { inputs, run } = node;
    // A "lost" host was declared permanently gone when the cluster was restored from a backup.
    if (run.unresponsiveHosts.isLost(inputs.host)) return Promise.resolve(undefined);
    // Subtract the time for which the host has already been unresponsive in this run.
    const seconds = Math.max(
        shortTimeoutSeconds(inputs) - run.unresponsiveHosts.unresponsiveForMs(inputs.host) / 1000,
        1,
    );
    const probeStartedAt = performance.now();
    return probeTarget(target, node, seconds).catch((error: unknown) => {
        // A timeout after the login means a slow host, not a dead one.
        if (isFailure(error, "timeout")) return probeIfReachable(target, node);
        if (!isFailure(error, NO_CONNECTION)) throw error;
        if (isFailure(error, UNREACHABLE)) run.unresponsiveHosts.markUnresponsive(inputs.host, probeStartedAt);
        return undefined;
    });
}

/** Handles an unreachable host. Throws unless `onUnreachable` allows skipping the reset. */
function skipResetOrRefuse(inputs: NodeInputs): void {
    if (inputs.onUnreachable !== "remove-from-cluster") {
        throw new ConnectionError({
            stage: "resetting",
            host: inputs.host,
            what: "the host is unreachable, and its cluster was destroyed",
            advice: [
                "Restore SSH access.",
                'Or set `onUnreachable: "remove-from-cluster"` to leave the machine as it is.',
            ],
        });
    }
    logSkippedReset(inputs, "its cluster was destroyed and its host is unreachable: skipping the reset");
}

function logSkippedReset(inputs: NodeInputs, reason: string): void {
    // A "quiet" line is shown even at the least verbose log level.
    for (const line of [reason, ...describeSkippedHooks(inputs)]) logOf(inputs).line(line, "quiet");
}

/**
 * Adds `pulumi state delete` instructions to the error of a delete that reached no controller. The delete still fails,
 * because a network outage is indistinguishable from a destroyed cluster.
 */
export function withStateDeleteAdvice(error: MkeError, { owner, role, clusterId = "" }: NodeOutputs): MkeError {
    // The script walks the state backwards, because dependents come later in it and must be deleted first. It uses
    // Node.js, which every user of this package has.
    const script =
        "for (const r of JSON.parse(fs.readFileSync(0)).deployment.resources.reverse()) " +
        `if (r.type.startsWith("${TYPE_PREFIX}") && r.outputs.clusterId === ${JSON.stringify(clusterId)}) console.log(r.urn)`;
    const advice = [
        error.details.advice,
        "A network outage looks the same as a cluster that no longer exists.",
        adviceToPaste(
            "If all of its machines are gone for good, delete this node from the state:",
            `pulumi state delete --yes ${shellQuoteIfNeeded(buildNodeUrn(owner, nodeKindOf(role)))}`,
        ),
        adviceToPaste(
            "Or delete all nodes of the cluster from the state:",
            `pulumi stack export | node -e ${shellQuoteIfNeeded(script)} | while read -r urn; do pulumi state delete --yes "$urn"; done`,
        ),
    ];
    return error.withDetails({ advice });
}
