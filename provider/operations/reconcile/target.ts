/** Connects to and probes the "target": the host of the node being operated on. Needs no cluster connection. */
import type { HostView } from "../../adapters/host";
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { rowLog } from "../../basics/diagnostics";
import type { Log } from "../../basics/log";
import { withProgressLog } from "../../basics/progress";
import { withHostPaths } from "../../decide/host/layout";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { type HostContext, newProgress } from "../../stages/operation";
import { diagnosticRowOf } from "../../state/outputs";
import { expectedPaths, reprobeWithActualPaths, probePaths, type NodeToProbe } from "./layout";

/** The connection timeout for reads such as a refresh. Unlike a create, they need not wait for a machine to boot. */
const SHORT_TIMEOUT_SECONDS = 20;

export const PROBE_STAGE = "probing the host";

/** Opens the host over SSH. Unless the program specifies a host key, the key in the state is pinned. */
export function openTarget({ inputs: { host, connection }, state }: NodeToProbe): HostView {
    return openHost(host, connection, state.hostKey);
}

/**
 * Reads the host's facts, using the directories in which the node actually keeps its data. By default, it waits as long
 * as a machine may take to boot.
 */
export function probeTarget(
    target: HostView,
    node: NodeToProbe,
    seconds = node.inputs.timeouts.connect,
    scope: "all" | "peer" = "all",
): Promise<HostFacts> {
    const probe = async (deadline: Deadline): Promise<HostFacts> =>
        reprobeWithActualPaths(target, node, await target.probe(expectedPaths(node), deadline, scope), deadline);
    return withProgressLog(logOf(node.inputs), PROBE_STAGE, Deadline.afterSeconds(seconds, "timeouts.connect"), probe);
}

/** Reads the host's facts, assuming the directories in `inputs`. Uses a short timeout and logs no progress. */
export function probeBriefly(
    host: HostView,
    inputs: NodeInputs,
    seconds = shortTimeoutSeconds(inputs),
): Promise<HostFacts> {
    return host.probe(probePaths(inputs), Deadline.afterSeconds(seconds));
}

export function shortTimeoutSeconds({ timeouts }: NodeInputs): number {
    return Math.min(timeouts.connect, SHORT_TIMEOUT_SECONDS);
}

/**
 * The context for steps that need only the host. Its commands fail if a machine other than the probed one responds at
 * the address.
 */
export function hostContextOf(target: HostView, inputs: NodeInputs, hostFacts: HostFacts): HostContext {
    return {
        kind: nodeKindOf(inputs.role),
        inputs: withHostPaths(inputs, hostFacts),
        log: logOf(inputs),
        progress: newProgress(),
        target: target.bindToMachine(machineIdentityOf(hostFacts)),
        hostFacts,
    };
}

export function logOf(inputs: NodeInputs): Log {
    return rowLog(diagnosticRowOf(inputs), "status");
}
