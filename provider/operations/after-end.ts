import { isAfterEnd, planAfterEnd } from "../decide/plans/last-controller";
import { isRefusal } from "../decide/plans/refusal";
import type { HostView } from "../adapters/host";
import { machineOf } from "../adapters/host/machine";
import { ConnectionError, type MkeError, reasonOf, TimeoutError } from "../basics/errors";
import type { HostFacts } from "../model/host";
import { kindOf, type NodeInputs } from "../model/inputs";
import { skippedHooks } from "../stages/hooks";
import { newProgress } from "../stages/operation";
import { resetAfterEnd } from "../pipelines/end-cluster";
import { refusedBy } from "./refused";
import { glanceSeconds, logOf, type Node, openTarget, probeTarget } from "./session";
import type { NodeOutputs } from "../state/outputs";
import { inputsOnHost } from "../decide/host/layout";

/**
 * Removes what is left of a node on its machine, where the recorded end of its cluster leaves nothing else to do (safety.md 24).
 * False: the cluster has not ended, as far as is recorded.
 */
export async function removedAfterEnd(node: Node, outs: NodeOutputs): Promise<boolean> {
    const { inputs, run } = node;
    const isRecorded = run.hasEnded(outs.clusterId);
    const mayHaveEnded = kindOf(inputs.role) === "controller" && inputs.onLastController === "reset";
    if (!isRecorded && !mayHaveEnded) return false;
    const target = openTarget({ inputs, state: outs });
    const host = await (isRecorded ? probe(target, inputs, outs) : probeBriefly(target, node, outs));
    if (host === undefined) return isRecorded && withoutMachine(inputs);
    if (!isRecorded && !isAfterEnd(host, outs)) return false;
    await resetOurs(inputs, outs, { target, host });
    return true;
}

/**
 * Resets the only controller that is left, whose k0s does not run and cannot be started: with it the cluster ends. The program has
 * asked for it in so many words (safety.md 24).
 */
export async function resetAlone(
    { inputs, run }: Pick<Node, "inputs" | "run">,
    outs: NodeOutputs,
    error: MkeError,
): Promise<void> {
    const log = logOf(inputs);
    const target = openTarget({ inputs, state: outs });
    const host = await probe(target, inputs, outs);
    if (host === undefined) throw error;
    log.line(`${reasonOf(error)}: removing this controller destroys the cluster; could not check for remaining Nodes`);
    await resetOurs(inputs, outs, { target, host });
    run.clusterEnded(outs.clusterId);
}

async function resetOurs(
    inputs: NodeInputs,
    outs: NodeOutputs,
    { target, host }: { readonly target: HostView; readonly host: HostFacts },
): Promise<void> {
    const log = logOf(inputs);
    const plan = planAfterEnd(host, inputs, outs);
    if (isRefusal(plan)) throw refusedBy(plan, inputs.host);
    if (plan.kind === "leave-alone") {
        log.line(`its cluster was destroyed; skipping the reset of ${inputs.host}: ${plan.why}`, "quiet");
        skippedHooks(inputs).forEach((line) => log.line(line, "quiet"));
        return;
    }
    const progress = { ...newProgress(outs.installedBinary), begun: true, hostChanged: true };
    await resetAfterEnd({
        ...{ kind: kindOf(inputs.role), inputs: inputsOnHost(inputs, host), log, hostFacts: host, progress },
        target: target.onMachine(machineOf(host)),
        isLastController: inputs.role !== "worker",
    });
}

async function probe(target: HostView, inputs: NodeInputs, state: NodeOutputs): Promise<HostFacts | undefined> {
    try {
        return await probeTarget(target, { inputs, state });
    } catch (error) {
        if (error instanceof ConnectionError) return undefined;
        throw error;
    }
}

/** Leaves the wait for a silent host to the ordinary removal, which can ask the cluster whether the host is dead. */
async function probeBriefly(
    target: HostView,
    { inputs, run }: Node,
    state: NodeOutputs,
): Promise<HostFacts | undefined> {
    const connect = Math.max(glanceSeconds(inputs) - run.silent.silentFor(inputs.host) / 1000, 1);
    const askedAt = performance.now();
    try {
        return await probeTarget(target, { inputs: { ...inputs, timeouts: { ...inputs.timeouts, connect } }, state });
    } catch (error) {
        // A timeout after the login means a slow host, not a dead one.
        if (error instanceof TimeoutError) return probe(target, inputs, state);
        if (!(error instanceof ConnectionError)) throw error;
        if (error.retryable) run.silent.add(inputs.host, askedAt);
        return undefined;
    }
}

/** Neither cluster nor machine answer: gone only where the program says that this counts as gone. */
function withoutMachine(inputs: NodeInputs): boolean {
    if (inputs.onUnreachable !== "remove-from-cluster") {
        throw new ConnectionError({
            stage: "resetting",
            host: inputs.host,
            what: "the host is unreachable, and its cluster was destroyed",
            advice: 'Restore SSH access, or set `onUnreachable: "remove-from-cluster"` to leave the machine as it is.',
        });
    }
    const told = ["its cluster was destroyed and its host is unreachable: skipping the reset", ...skippedHooks(inputs)];
    told.forEach((line) => logOf(inputs).line(line, "quiet"));
    return true;
}
