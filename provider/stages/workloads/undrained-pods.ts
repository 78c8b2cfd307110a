import { formatMessage } from "../../basics/message";
import { checkOrWarn } from "../../basics/best-effort";
import { shortList } from "../../basics/text";
import { qualifiedName } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { listEvictablePods } from "./evidence";

/** Containers outlive k0s, so the reset of a node that is not drained stops applications that may still serve. */
export async function warnOfUndrainedPods({ cluster, inputs, nodeName, log }: Operation): Promise<void> {
    const pods = await checkOrWarn(
        log,
        "which pods still run",
        listEvictablePods(cluster.kube, nodeName, inputs.drain),
    );
    const running = pods?.filter(({ phase }) => phase === "Running").map(qualifiedName) ?? [];
    if (running.length === 0) return;
    const cause = inputs.drain.enabled ? "its kubelet is down" : "`drain.enabled` is false";
    log.warn(
        formatMessage({
            what: `Node ${nodeName} is erased without a drain, because ${cause}`,
            evidence: `These pods stop regardless of disruption budgets: ${shortList(running)}`,
        }),
    );
}
