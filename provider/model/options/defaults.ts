/** The values that the input `defaults: "v1"` gives to other inputs. docs/inputs.md has the table of all its effects. */
import type { PoolInputs } from "../inputs";
import { resolveMaxUnavailable } from "../rollout/pool";
import { isMissing, isObject, objectOrEmpty, type RawObject, UNKNOWN } from "../raw-object";

/** The behaviour that the input `defaults` selects. */
export interface SelectedOptions {
    /** Workers restart for every setting that they read, not only for those that would cut them off. */
    readonly restartsWorkersForSettings: boolean;
    /** A setting that would strand unmanaged workers, or take effect without a trial, is refused. */
    readonly refusesRiskySettings: boolean;
    /** A healthy controller stays while a DaemonSet or the virtual IP depends on it alone. */
    readonly keepsApiRoutes: boolean;
    /** `drain.protection` defaults to "strict". */
    readonly protectsStrictly: boolean;
    /** Workers have a pool, and drain side by side up to its limit unless they share a workload. */
    readonly followsPoolLimit: boolean;
    /** An update's drain steers pods away from the Nodes that are drained later. */
    readonly taintsPendingNodes: boolean;
    /** A successor pulls the images of a workload's last replica before its eviction. */
    readonly pullsBeforeEviction: boolean;
    /** A cordoned worker is excluded from the load balancers of Services. */
    readonly leavesCloudBalancers: boolean;
    /** `preview` defaults to "live". */
    readonly previewsLive: boolean;
    /** A lasting obstacle fails the preview, and a run that changes none of its workers. */
    readonly failsOnObstacles: boolean;
    /** An unreachable worker defers only its own change. */
    readonly skipsUnreachableWorkers: boolean;
    /** An interrupted turn does not hold up its revert, if its node passes the health checks. */
    readonly revertsInOneRun: boolean;
    /** A new `host` that proves to be the node's machine does not replace the node. */
    readonly followsMovedHosts: boolean;
    /** A create that may join gives its machine until `timeouts.connect` to boot. */
    readonly awaitsNewMachines: boolean;
    /** A machine whose cloud-init is still running does not replace a healthy node. */
    readonly requiresFinishedCloudInit: boolean;
}

export function optionsOf({ defaults }: { readonly defaults?: unknown }): SelectedOptions {
    const isV1 = defaults === "v1";
    return {
        // A preview that does not know the value announces the restarts.
        restartsWorkersForSettings: defaults !== undefined,
        refusesRiskySettings: isV1,
        keepsApiRoutes: isV1,
        protectsStrictly: isV1,
        followsPoolLimit: isV1,
        taintsPendingNodes: isV1,
        pullsBeforeEviction: isV1,
        leavesCloudBalancers: isV1,
        previewsLive: isV1,
        failsOnObstacles: isV1,
        skipsUnreachableWorkers: isV1,
        revertsInOneRun: isV1,
        followsMovedHosts: isV1,
        awaitsNewMachines: isV1,
        requiresFinishedCloudInit: isV1,
    };
}

/** Workers without `maxUnavailable` are upgraded, or restarted by `restartTriggers`, one at a time. */
export const DEFAULT_POOL: PoolInputs = { name: "upgrade", maxUnavailable: 1 };

/**
 * The limit on a worker's restarts and delete-first replacements. "v1" does not fill in the input `pool`, because a
 * change of that input has to be written to the Node.
 */
export function poolOf<Pool>({
    pool,
    defaults,
}: {
    readonly pool?: Pool;
    readonly defaults?: unknown;
}): Pool | PoolInputs | undefined {
    return pool ?? (optionsOf({ defaults }).followsPoolLimit ? DEFAULT_POOL : undefined);
}

/** The `drain.protection` that a program asks for, if any. An explicit `onFailure: "continue"` waives that of "v1". */
export function requestedProtection(defaults: unknown, { protection, onFailure }: RawObject): unknown {
    return protection ?? (optionsOf({ defaults }).protectsStrictly && onFailure !== "continue" ? "strict" : undefined);
}

/**
 * Fills in the values of "v1" as if the program had written them, before validation. The component's settings in
 * `intent` get them too, because they govern the removal of a host that the program has dropped.
 */
export function withSelectedDefaults(news: RawObject): RawObject {
    const intent = objectOrEmpty(news["intent"]);
    const { settings, hostCount } = intent;
    // The size of a pool of standalone nodes is unknown, so a percentage gives 1.
    const poolSize = typeof hostCount === "number" ? hostCount : 0;
    return {
        ...withDrainDefaults(news, poolSize),
        ...(optionsOf(news).previewsLive && isMissing(news["preview"]) && { preview: "live" }),
        ...(isObject(settings) && { intent: { ...intent, settings: withDrainDefaults(settings, poolSize) } }),
    };
}

function withDrainDefaults(inputs: RawObject, poolSize: number): RawObject {
    const { defaults, pool } = inputs;
    const drain = inputs["drain"] ?? {};
    if (!optionsOf(inputs).followsPoolLimit || !isObject(drain)) return inputs;
    const protection = requestedProtection(defaults, drain);
    const concurrency = drain["concurrency"] ?? concurrencyFor(objectOrEmpty(pool)["maxUnavailable"], poolSize);
    return { ...inputs, drain: { ...drain, concurrency, ...(protection !== undefined && { protection }) } };
}

/** An invalid limit gives 1, so that validation reports only the input that the user wrote. */
function concurrencyFor(limit: unknown, poolSize: number): number {
    if (limit === UNKNOWN || (typeof limit !== "number" && typeof limit !== "string")) return 1;
    const count = resolveMaxUnavailable(limit, poolSize);
    return Number.isInteger(count) && count > 1 ? count : 1;
}
