import { classify } from "../../basics/concerns";
import { bestEffort } from "../../basics/best-effort";
import { isFailure, type MkeError, REFUSAL, RefusedError } from "../../basics/errors";
import { losses } from "../../decide/workloads/losses";
import type { Loss } from "../../decide/workloads/protection";
import { volumesMovedFrom } from "../../decide/workloads/volumes";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { Operation } from "../operation";
import { adviceFor } from "../workloads/loss-advice";
import { diagnoseLosses } from "../workloads/refuse-losses";
import { findUnreachable } from "./hosts";

/**
 * If a move's target is down, whichever wait comes next fails, blames pods and offers to erase this node regardless.
 * Returns an error that names the cause instead. Unfinished moves must have been settled.
 */
export async function blameLostTargets(operation: Operation, error: MkeError): Promise<MkeError> {
    if (operation.handover === undefined || !isFailure(error, REFUSAL, "timeout")) return error;
    const found = (await bestEffort(readLastCopies(operation))) ?? [];
    const { what, evidence } = diagnoseLosses(operation, "it stays in the cluster", found);
    if (found.length === 0 || [error.details.what, error.evidence].join().includes(evidence)) return error;
    return new RefusedError({
        ...error.details,
        what,
        // Only the last lines are printed, so the cause comes last.
        evidence: [error.details.what, error.evidence, evidence],
        advice: adviceFor(operation, found),
        timeoutsToRaise: [],
        ...classify("workloads"),
    });
}

async function readLastCopies(operation: Operation): Promise<Loss[]> {
    const { cluster, nodeName, inputs } = operation;
    const [nodes, volumes] = await Promise.all([cluster.kube.nodes(), cluster.kube.storage.volumes()]);
    const node = findNodeByName(nodes, nodeName);
    const unreachableVolumes = await findUnreachable(operation, node ? volumesMovedFrom(node, volumes, nodes) : []);
    return losses({ nodeName, drain: inputs.drain, unreachableVolumes });
}
