/**
 * Reaches the controllers that `hooks.leaveBalancer` takes out of the load balancer ahead of their own delete, and puts
 * them back if that delete does not happen (safety.md 40).
 */
import { inCancelScope } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { reasonOf } from "../../basics/errors";
import { settleAll } from "../../basics/settle-all";
import { readCluster } from "../../cluster/cluster-view";
import type { RecordedNode } from "../../decide/state/recorded-nodes";
import { withdrawnControllers } from "../../decide/state/withdrawn-controllers";
import type { HeldLock } from "../../lock";
import type { ClusterFacts } from "../../model/cluster";
import type { Action } from "../../run/in-flight";
import { returnToBalancer } from "../../stages/membership/leave-balancer";
import { openController } from "./recorded-controller";
import type { Session } from "./session";

/**
 * Every change of a controller begins with this, because the run that withdrew the controllers may have been killed or
 * reverted. Only a removal leaves out those that its own run has withdrawn.
 */
export async function returnStrayControllers(
    session: Session,
    heldLock: HeldLock,
    action: Action,
    cluster: ClusterFacts,
): Promise<void> {
    const { inputs, run } = session;
    const isExempt = (memberId = ""): boolean =>
        action === "remove" && run.withdrawalsOf(cluster.helperController.clusterId).has(memberId);
    if (inputs.role === "worker" || withdrawnControllers(cluster).every(({ memberId }) => isExempt(memberId))) return;
    await returnWithdrawnControllers(session, heldLock, isExempt);
}

/** Call under the control plane's lock. `isExempt` selects the controllers that stay withdrawn. */
export async function returnWithdrawnControllers(
    session: Session,
    heldLock: HeldLock,
    isExempt: (memberId: string) => boolean = () => false,
): Promise<void> {
    const { cluster, inputs, run, log } = session;
    const clusterFacts = await readCluster(cluster, {}, Deadline.afterSeconds(inputs.timeouts.api));
    const putBack = async (controller: RecordedNode): Promise<void> => {
        const { host, memberId = "" } = controller;
        if (isExempt(memberId)) return;
        run.withdrawalsOf(clusterFacts.helperController.clusterId).delete(memberId);
        try {
            await returnToBalancer(
                { cluster, clusterFacts, heldLock },
                await openController(session, controller),
                memberId,
            );
        } catch (error) {
            // An update must not report its own node as repaired.
            if (host === inputs.host && !run.inFlight.isRemovingController(host)) throw error;
            log.warn(
                `${host} may still be out of its load balancer; run \`pulumi up --refresh\` in its stack: ${reasonOf(error)}`,
            );
        }
    };
    // In a scope of its own, this ignores Ctrl-C, and does not count as the first change of the calling operation.
    await inCancelScope({ host: inputs.host, isCancelled: () => false, isUnderway: () => true }, () =>
        settleAll(...withdrawnControllers(clusterFacts).map(putBack)),
    );
}
