/**
 * Reaches the controllers that `hooks.leaveBalancer` takes out of the load balancer ahead of their own delete, and puts
 * them back if that delete does not happen (safety.md 40).
 */
import { isDeepStrictEqual } from "node:util";
import { inCancelScope } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { reasonOf, RefusedError } from "../../basics/errors";
import { settleAll } from "../../basics/settle-all";
import { readCluster } from "../../cluster/cluster-view";
import { risksLeakingCredentials } from "../../decide/plans/early-copy";
import { isOtherMachine, ownershipMarkerOf } from "../../decide/state/identity";
import type { RecordedNode } from "../../decide/state/recorded-nodes";
import { withdrawnControllers } from "../../decide/state/withdrawn-controllers";
import { completeInputs } from "../../inputs/check";
import type { HeldLock } from "../../lock";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { Action } from "../../run/in-flight";
import { returnToBalancer } from "../../stages/membership/leave-balancer";
import type { HostContext } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import type { Session } from "./session";
import { hostContextOf, openTarget, PROBE_STAGE, probeTarget, shortTimeoutSeconds } from "./target";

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

/** Connects to a controller of this stack. Throws unless its marker proves that the host is that controller. */
export async function openController(session: Session, controller: RecordedNode): Promise<HostContext> {
    const { run, cluster } = session;
    const { clusterId } = cluster.helperControllerFacts;
    const stored = run.outputs.findMember(clusterId, controller.memberId);
    const inputs = stored === undefined ? inferInputs(session, controller) : run.removalInputs(stored);
    const node = { inputs, state: stored ?? controller };
    const target = openTarget(node);
    const hostFacts = await probeTarget(target, node, shortTimeoutSeconds(inputs));
    const marker = ownershipMarkerOf(hostFacts);
    const isOwned =
        marker?.clusterId === clusterId && (marker.owner === inputs.owner || marker.token === stored?.token);
    const isMember = haveCommonAddress(addressesOf(hostFacts), [controller.peerAddress ?? controller.host]);
    if (!isOwned || !isMember || isOtherMachine(hostFacts, node.state))
        throw refusal(controller, `the host is no longer controller ${controller.nodeName} of this stack`);
    const context = hostContextOf(target, inputs, hostFacts);
    return stored === undefined ? context : withCurrentHooks(session, context, stored);
}

/** Lets an edit of the program correct a stored hook that fails. */
function withCurrentHooks({ run, inputs }: Session, context: HostContext, stored: NodeOutputs): HostContext {
    const sharedHooks = run.program.sharedHooks(stored);
    if (stored.host !== inputs.host) return { ...context, currentHooks: sharedHooks };
    // A delete's own inputs are the stored ones.
    const currentHooks = isDeepStrictEqual(inputs.hooks, context.inputs.hooks) ? sharedHooks : inputs.hooks;
    return { ...context, inputs: { ...context.inputs, timeouts: inputs.timeouts }, currentHooks };
}

/**
 * Pulumi shows the state of a dropped host, or of one that an earlier run has replaced, only to its own delete. Until
 * then, it gets the current hooks of its control plane.
 */
function inferInputs({ run, inputs, cluster }: Session, controller: RecordedNode): NodeInputs {
    const { host, owner, lifecycle } = controller;
    const { program, controllers } = run;
    const isOwnHost = host === inputs.host;
    const hooks = isOwnHost ? inputs.hooks : program.findComponent(lifecycle?.component)?.settings["hooks"];
    const { hostKey: _, ...sharedConnection } = inputs.connection;
    const listed = [inputs, ...controllers.findLinked(cluster.helperControllerFacts.clusterId, [])];
    const { connection = sharedConnection } = listed.find((candidate) => candidate.host === host) ?? {};
    const inferred = completeInputs("controller", { ...inputs, host, owner, connection, hooks });
    if ((inferred.hooks.afterStart ?? []).length === 0 && !isOwnHost)
        throw refusal(controller, "its hooks are not known");
    const mayLeakHooks = inferred.connection.hostKey === undefined && program.mayHaveSecretRules();
    if (!isOwnHost && (mayLeakHooks || risksLeakingCredentials(inferred)))
        throw refusal(controller, "a password or a secret hook requires its host key, which is not known yet");
    return inferred;
}

function refusal({ host }: RecordedNode, what: string): RefusedError {
    return new RefusedError({ stage: PROBE_STAGE, host, what });
}
