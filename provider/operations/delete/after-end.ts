/** Deletes nodes whose cluster was destroyed by the removal of its last controller (safety.md 24). */
import type { HostView } from "../../adapters/host";
import { adviceText, ConnectionError, type MkeError, reasonOf, TimeoutError } from "../../basics/errors";
import { shellWord } from "../../basics/shell";
import { isInterruptedClusterDestroy, isErased, planAfterClusterDestroy } from "../../decide/plans/last-controller";
import { isRefusal, refusedBy } from "../../decide/plans/refusal";
import type { HostFacts } from "../../model/host";
import { kindOf, type NodeInputs } from "../../model/inputs";
import { urnOf } from "../../model/owner";
import { resetAfterClusterDestroy } from "../../pipelines/end-cluster";
import { skippedHooks } from "../../stages/hooks";
import { newProgress } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import type { Node, StoredNode } from "../reconcile/session";
import { briefSeconds, logOf, machineOn, openTarget, probeTarget } from "../reconcile/target";

const TYPE_PREFIX = "pulumi-nodejs:dynamic/mke:";

/**
 * Handles the delete and returns true if the cluster is known to be destroyed: either this run destroyed it, or the
 * host's marker file (`/etc/pulumi-mke/node.json`) records that. Otherwise returns false and changes nothing.
 */
export async function deleteIfClusterDestroyed(node: StoredNode): Promise<boolean> {
    const { inputs, run, state } = node;
    const isRecorded = state.clusterId !== undefined && run.endedClusters.has(state.clusterId);
    if (!isRecorded && (inputs.role === "worker" || inputs.onLastController !== "reset")) return false;
    const target = openTarget(node);
    const host = await (isRecorded ? probe(target, node) : probeOnce(target, node));
    if (host === undefined) return isRecorded && skipResetOrRefuse(inputs);
    if (!isRecorded && !isInterruptedClusterDestroy(host, state)) return false;
    await resetIfOwned(node, target, host);
    return true;
}

/**
 * For a delete that found no cluster on any controller: true if this controller's host is already reset. That happens
 * if a run is killed after it deletes the last controller's marker file, but before Pulumi saves the state.
 */
export async function wasResetByClusterDestroy(node: StoredNode): Promise<boolean> {
    const { inputs, state } = node;
    if (inputs.role === "worker" || inputs.onLastController !== "reset") return false;
    const host = await probe(openTarget(node), node);
    if (host === undefined || !isErased(host, state)) return false;
    logOf(inputs).line("its host is already reset, and no controller of its cluster is left", "quiet");
    return true;
}

/**
 * Destroys the cluster by resetting its only controller, whose k0s cannot start. Called only if the program explicitly
 * allows this.
 */
export async function resetOnlyController(node: StoredNode, error: MkeError): Promise<void> {
    const target = openTarget(node);
    const host = await probe(target, node);
    if (host === undefined) throw error;
    logOf(node.inputs).line(
        `${reasonOf(error)}: removing this controller destroys the cluster; could not check for remaining Nodes`,
    );
    await resetIfOwned(node, target, host);
    node.run.endedClusters.add(node.state.clusterId ?? "");
}

async function resetIfOwned({ inputs, state }: StoredNode, target: HostView, host: HostFacts): Promise<void> {
    const plan = planAfterClusterDestroy(host, inputs, state);
    if (isRefusal(plan)) throw refusedBy(plan, inputs.host);
    if (plan.kind === "leave-alone") {
        logSkipped(inputs, `its cluster was destroyed; skipping the reset of ${inputs.host}: ${plan.why}`);
        return;
    }
    const progress = { ...newProgress(state.installedBinary), begun: true, hostChanged: true };
    await resetAfterClusterDestroy({
        ...machineOn(target, inputs, host),
        progress,
        isLastController: inputs.role !== "worker",
    });
}

function probe(target: HostView, node: Node): Promise<HostFacts | undefined> {
    return probeTarget(target, node).catch((error: unknown) => {
        if (error instanceof ConnectionError) return undefined;
        throw error;
    });
}

/**
 * Probes with a short timeout. Waiting longer is left to the ordinary removal, which can ask the cluster whether the
 * host is dead.
 */
function probeOnce(target: HostView, node: Node): Promise<HostFacts | undefined> {
    const { inputs, run } = node;
    // `run.silent` tracks the hosts that have not responded in this run. A "lost" one was declared gone in a restore.
    if (run.silent.isLost(inputs.host)) return Promise.resolve(undefined);
    const seconds = Math.max(briefSeconds(inputs) - run.silent.silentFor(inputs.host) / 1000, 1);
    const askedAt = performance.now();
    return probeTarget(target, node, seconds).catch((error: unknown) => {
        // A timeout after the login means a slow host, not a dead one.
        if (error instanceof TimeoutError) return probe(target, node);
        if (!(error instanceof ConnectionError)) throw error;
        if (error.retryable) run.silent.add(inputs.host, askedAt);
        return undefined;
    });
}

function skipResetOrRefuse(inputs: NodeInputs): true {
    if (inputs.onUnreachable !== "remove-from-cluster") {
        throw new ConnectionError({
            stage: "resetting",
            host: inputs.host,
            what: "the host is unreachable, and its cluster was destroyed",
            advice: 'Restore SSH access, or set `onUnreachable: "remove-from-cluster"` to leave the machine as it is.',
        });
    }
    logSkipped(inputs, "its cluster was destroyed and its host is unreachable: skipping the reset");
    return true;
}

function logSkipped(inputs: NodeInputs, why: string): void {
    for (const line of [why, ...skippedHooks(inputs)]) logOf(inputs).line(line, "quiet");
}

/**
 * Adds `pulumi state delete` instructions to the error of a delete that reached no controller. The delete still fails,
 * because a network outage is indistinguishable from a destroyed cluster.
 */
export function withStateDeleteAdvice(
    error: ConnectionError,
    { owner, role, clusterId = "" }: NodeOutputs,
): ConnectionError {
    // The script walks the state backwards, because dependents come later in it and must be deleted first. It uses
    // Node.js, which every user of this package has.
    const script =
        "for (const r of JSON.parse(fs.readFileSync(0)).deployment.resources.reverse()) " +
        `if (r.type.startsWith("${TYPE_PREFIX}") && r.outputs.clusterId === ${JSON.stringify(clusterId)}) console.log(r.urn)`;
    const advice = [
        ...(error.details.advice === undefined ? [] : [adviceText(error.details.advice)]),
        "A network outage looks the same as a cluster that no longer exists. If all of its machines are gone for good, delete this " +
            `node from the state with \`pulumi state delete --yes ${shellWord(urnOf(owner, kindOf(role)))}\`, or all nodes of the cluster with:`,
        `  pulumi stack export | node -e ${shellWord(script)} | while read -r urn; do pulumi state delete --yes "$urn"; done`,
    ];
    return new ConnectionError({ ...error.details, advice: advice.join("\n"), retryable: error.retryable });
}
