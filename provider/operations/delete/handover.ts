/**
 * Collects what a delete needs in order to move the node's workloads safely (the "handover"): which nodes replace it,
 * whether it is still in service, and whether the program lets a failed drain continue (safety.md 38).
 */
import type { RemovePlan } from "../../decide/plans/plan";
import { isServing } from "../../decide/state/dead";
import { planSuccession } from "../../decide/workloads/successors";
import type { Facts } from "../../decide/tasks/facts";
import { shareAddress } from "../../model/addresses";
import type { Handover } from "../../model/handover";
import { waitForOtherOperations } from "../../run/in-flight";
import type { Run } from "../../run/run";
import { readDrainRecords } from "../../stages/workloads/notes";
import type { NodeOutputs } from "../../state/outputs";
import type { Round } from "../reconcile/task";
import { deleteInRun } from "./delete-in-run";
import { markerOf } from "../../decide/state/identity";
import { unitOf } from "../../decide/state/scenario";

export function handoverOf(run: Run, state: NodeOutputs, { cluster, host }: Facts, plan: RemovePlan): Handover {
    const inRun = deleteInRun(run, state);
    const drain = run.program.explicitDrain(state);
    // Ready does not prove that the node is in service: a Node stays Ready for a while after an interrupted removal has
    // stopped k0s or asked the member to leave etcd.
    const isMember = plan.member !== undefined && plan.steps.leave === "leave" && plan.object?.leave !== true;
    const wasStopped =
        host !== undefined &&
        host.status.state !== "answers" &&
        (markerOf(host)?.operation !== undefined || unitOf(host) === undefined);
    const isIntact = (state.role === "worker" || isMember) && !wasStopped;
    const { host: address, nodeName = state.nodeName } = run.program.deletedFirst(state)?.successor ?? {};
    const keepsVolumes = shareAddress([String(address)], [state.host]) && nodeName === state.nodeName;
    return {
        ...planSuccession(inRun, cluster),
        ...(inRun.isDeletedFirst && { rejoins: { owner: (inRun.successor ?? state).owner, keepsVolumes } }),
        isServing: isIntact && isServing(state, cluster),
        isConfigurable: drain !== undefined,
        continuesOnFailure: drain?.["onFailure"] === "continue",
    };
}

/**
 * Waits for concurrent deletes that resume a removal from an earlier run. They go first, because the workloads that
 * they evicted may still be short of replicas.
 */
export async function awaitUnfinishedHandovers({ session: { run, cluster, log }, facts }: Round): Promise<void> {
    const running = (): string[] => run.inFlight.removalsOfKind(facts.inputs, facts.state.clusterId);
    if (running().length < 2 || !isServing(facts.state, facts.cluster)) return;
    const unfinished = (await readDrainRecords(cluster.kube)).map(({ nodeName }) => nodeName);
    if (unfinished.includes(facts.nodeName)) return;
    await waitForOtherOperations(() => running().filter((name) => unfinished.includes(name)), log);
}
