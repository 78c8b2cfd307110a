/**
 * Lets a revert finish in one run. Suppose that a run restarts c1 and is killed during c2's restart. After the revert,
 * c2's open turn blocks c1, but Pulumi updates c2 only after c1. So c1 runs c2's health checks, and proceeds if they pass
 * (safety.md 36). The turn stays on record for c2's own update.
 */
import { isFailure, reasonOf } from "../../basics/errors";
import { refuse } from "../../decide/plans/refusal";
import { isExpectedNode } from "../../decide/identity/identity";
import type { RecordedNode } from "../../decide/identity/recorded-nodes";
import type { Plan } from "../../decide/tasks/facts";
import { expandControllers } from "../../inputs/controllers";
import type { HostFacts } from "../../model/host";
import { verifyInterruptedRestart } from "../../pipelines/interrupted-restart";
import { findDependentInputs } from "../reconcile/dependents";
import { reconcile } from "../reconcile/loop";
import { hostOperationOf } from "../reconcile/operation";
import { needsHostKey, siblingInputs } from "../reconcile/recorded-controller";
import { type ManagedNode, newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import type { UpdateRequest } from "./update-attempt";
import { hasHook } from "../../stages/hooks";

/** The wait delays the node's own update, which may be what repairs it. */
const MAX_READY_SECONDS = 90;

/** Runs `hooks.afterStart` and the health checks of the `other` node, under its lock. */
export async function hasRecovered(request: UpdateRequest, other: RecordedNode): Promise<boolean> {
    const node = findAccess(request, other);
    if (node === undefined) return false;
    const timeouts = { ...node.inputs.timeouts, ready: Math.min(node.inputs.timeouts.ready, MAX_READY_SECONDS) };
    try {
        return await reconcile<Plan & { readonly host: HostFacts }, boolean>(
            newNode(request.run, { ...node.inputs, timeouts }, node.state),
            {
                action: "upgrade",
                plan: ({ host }) =>
                    host !== undefined && isExpectedNode(host, { ...other, clusterId: request.olds.clusterId })
                        ? { kind: "verify", host, shouldRecheck: false }
                        : refuse("its host is unreachable, or is another machine", []),
                apply: (round) => verifyInterruptedRestart(hostOperationOf(round)).then(() => true),
            },
        );
    } catch (error) {
        if (!isFailure(error)) throw error;
        logOf(node.inputs).line(`${other.nodeName} has not recovered from its restart: ${reasonOf(error)}`, "quiet");
        return false;
    }
}

/** Undefined if the node's hooks or credentials are unknown, or are secrets that require its host key (safety.md 28). */
function findAccess(
    { run, olds, newInputs }: UpdateRequest,
    other: RecordedNode,
): Pick<ManagedNode, "inputs" | "state"> | undefined {
    const { owner, host, nodeName, machineId = "" } = other;
    const { clusterId = "", caFingerprint } = olds;
    // A controller without a Node has no recorded machine ID.
    const stored =
        run.outputs.findNode(clusterId, { name: nodeName, machineId }) ??
        run.outputs.findMember(clusterId, other.memberId);
    if (stored !== undefined) return { inputs: run.storedInputs(stored), state: stored };
    const own = expandControllers(newInputs);
    const declared = findDependentInputs(run, own, owner);
    const { component, host: declaredHost = host } = run.program.nodes().find((node) => node.owner === owner) ?? {};
    const inputs = declared ?? siblingInputs(run, own, clusterId, { owner, nodeName, host: declaredHost });
    const isSibling = component === run.program.lifecycleOf(own).component;
    // Only a sibling without hooks can do with this node's inputs.
    if (declared === undefined && (hasHook({ inputs }, "afterStart") || !isSibling)) return undefined;
    return needsHostKey(run, inputs) ? undefined : { inputs, state: { ...other, clusterId, caFingerprint } };
}
