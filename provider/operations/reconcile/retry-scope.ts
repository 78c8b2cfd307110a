/** States how long an operation's calls are repeated after a transient error (basics/retry.ts). */
import type { RetryScope } from "../../basics/retry-scope";
import type { RetryWindow } from "../../basics/retry-window";
import type { Action, TrackedNode } from "../../run/in-flight";
import type { Run } from "../../run/run";
import type { Progress } from "../../stages/operation";
import { logOf } from "./target";

export interface RetriedNode extends TrackedNode {
    readonly run: Run;
    readonly progress: Progress;
    /** The cluster to which the operation has last connected. */
    reachedClusterId?: string;
    readonly isRefresh?: boolean;
}

/** `action` is undefined for an operation that only reads. */
export function retryScopeOf(node: RetriedNode, action?: Action): RetryScope {
    const { run, inputs } = node;
    return {
        log: logOf(inputs),
        window: () => retryWindowOf(node),
        isCancelled: () => run.isCancelled,
        // An update may break the cluster. Its checks must see that, and its rollback must not wait.
        mayCauseOutage: () => action === "update" && node.progress.hostChanged,
        canStartOver: () => !node.progress.hasStartedChanges || node.progress.isResumable === true,
        awaitsStart: node.isRefresh === true,
        interruptedCommands: new Map(),
    };
}

export function retryWindowOf({ run, inputs, state, reachedClusterId }: RetriedNode): RetryWindow {
    return run.clusterOf(reachedClusterId ?? state.clusterId ?? inputs.cluster.id).retryWindow;
}
