import type { Kube } from "../../adapters/kube";
import { Deadline } from "../../basics/deadline";
import type { Run } from "../../run/run";
import type { NodeOutputs } from "../../state/outputs";
import { newNode, readOnlyRequestOf } from "../reconcile/session";
import { shortTimeoutSeconds } from "../reconcile/target";
import { withClusterOf } from "../reconcile/with-cluster-of";

/** Reads from a stored node's cluster. Nothing is changed, so a controller may serve as its own helper. */
export function readOwnCluster<T>(run: Run, outs: NodeOutputs, read: (kube: Kube) => Promise<T>): Promise<T> {
    const inputs = run.storedInputs(outs);
    const node = newNode(run, inputs, outs);
    const self = inputs.role === "worker" ? [] : [{ host: inputs.host, connection: inputs.connection }];
    const request = {
        candidates: [...self, ...readOnlyRequestOf(node).candidates],
        unresponsiveHosts: run.unresponsiveHosts,
    };
    return withClusterOf(node, Deadline.afterSeconds(shortTimeoutSeconds(inputs)), ({ kube }) => read(kube), request);
}
