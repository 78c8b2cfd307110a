import { ApiError, ConnectionError, RefusedError } from "../basics/errors";
import { abandonedUpgrade } from "../decide/state/abandoned-upgrade";
import type { NodeInputs } from "../model/inputs";
import { type NodeUpdate, updateNode } from "../pipelines/update-node";
import type { Rollout } from "../run/rollout";
import type { HostOperation } from "../stages/operation";
import { type FoundOutputs, withAddedDrift } from "../state/outputs";
import { foundReady } from "./found";
import type { Node } from "./session";

/** Repairs a node, and applies what the program changed since. */
export async function applyUpdate(
    { run, inputs }: Node,
    operation: HostOperation,
    plan: NodeUpdate,
): Promise<FoundOutputs> {
    const rollout = run.rolloutOf(operation.clusterFacts.helper.clusterId);
    const whileAway: HostOperation["whileAway"] = (restart) =>
        operation.whileAway(() => inRollout(rollout, operation, plan, restart));
    await updateNode({ ...operation, whileAway }, plan);
    return withAbandonedUpgrade(operation, inputs, await foundReady(operation, run));
}

/** `inputs`: as requested, with the program's `k0s.version`. */
export function withAbandonedUpgrade(operation: HostOperation, inputs: NodeInputs, found: FoundOutputs): FoundOutputs {
    const abandoned = abandonedUpgrade(operation.clusterFacts, inputs, { ...operation, version: found.k0sVersion });
    if (abandoned === undefined) return found;
    operation.log.line(`warning: ${abandoned}`, "quiet");
    return withAddedDrift(found, abandoned);
}

/** The helper controller may have restarted. The whole update can be repeated through another one. */
function isRetried(error: unknown): boolean {
    return (error instanceof ConnectionError || error instanceof ApiError) && error.retryable;
}

/**
 * Runs inside the node's lock and pool slot, so the next node sees a failure before it starts. A node that is already down is never held
 * back, and a refusal stops nobody: another node's update may be the fix.
 */
async function inRollout<T>(
    rollout: Rollout,
    { nodeName, target, progress }: HostOperation,
    { repair: { action, isPreventive } }: NodeUpdate,
    restart: () => Promise<T>,
): Promise<T> {
    const { failedAt = nodeName } = rollout;
    if (failedAt !== nodeName && (isPreventive === true || action === "nothing" || action === "adopt")) {
        throw new RefusedError({
            stage: "restarting k0s",
            host: target.address,
            what: `the rollout stopped at ${failedAt}`,
            advice: `k0s was not restarted. Fix the error of ${failedAt} or revert the change, then run \`pulumi up\` again.`,
        });
    }
    try {
        return await restart();
    } catch (error) {
        const hasRestarted = isPreventive === true || progress.marked?.record?.kind === "reinstall";
        if (hasRestarted && !isRetried(error)) rollout.stopAt(nodeName);
        throw error;
    }
}
