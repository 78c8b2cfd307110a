/**
 * Runs an update as part of the cluster's rolling update. An update that disrupts a healthy node waits for its "turn":
 * its permission to take the node out of service. If it stays blocked, it is "deferred": it succeeds with a warning,
 * and its changes are left for a later run (safety.md 36).
 */
import { documentPath } from "../../basics/documents";
import { describeStop } from "../../decide/plans/turn-blockers";
import { withLogins } from "../../inputs/controllers";
import { bundlesOf, isBundle } from "../../model/image-bundles";
import { type GivenInputs, kindOf } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import { INTERRUPTED_MAINTENANCE, requestsMaintenance } from "../../model/maintenance";
import { INTERRUPTED_SETTINGS, UNVERIFIED_CHANGE, type WorkKind } from "../../model/turn";
import { INTERRUPTED_UPGRADE, isContainerdDropIn, movesToContainerd2, upgradeTarget } from "../../model/upgrade";
import type { Participant, Rollout, TurnQueue } from "../../run/rollout";
import { DEFERRED_UPDATE, withoutUnapplied } from "../../state/deferred-update";
import { isStoredOnly } from "../../state/diff";
import { FAILED_UPDATE } from "../../state/failed-update";
import { inputsOf, type NodeOutputs, withAddedDrift } from "../../state/outputs";
import { needsMaintenance, withoutNewMaintenance, withPendingMaintenance } from "../../state/pending-maintenance";
import { withoutPendingUpgrade, withPendingUpgrade } from "../../state/pending-upgrade";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { prepare } from "../upgrade/prepare";
import { storeInputs, type Updated, updateOnHost, type UpdateRequest } from "./on-host";
import { editOf } from "./repair";
import type { BlockedTurn } from "./turn";

export function needsUpgrade({ status, k0sVersion, drift }: NodeOutputs, given: GivenInputs): boolean {
    const target = upgradeTarget(given);
    if (target === undefined || status === "joining") return false;
    return k0sVersion === undefined || isOlder(k0sVersion, target) || drift.includes(INTERRUPTED_UPGRADE);
}

/**
 * Entries of the `drift` output that indicate a failed or interrupted update. Such a node is updated before the others.
 */
const FAILURES = [FAILED_UPDATE, INTERRUPTED_SETTINGS, INTERRUPTED_UPGRADE, INTERRUPTED_MAINTENANCE, UNVERIFIED_CHANGE];
/** The kinds of work to postpone so that an update only repairs the node. */
export const ONLY_REPAIR: readonly WorkKind[] = ["upgrade", "maintenance"];

/** A node's place in its cluster's rollout. */
interface RolloutEntry {
    readonly rollout: Rollout;
    readonly self: Participant;
    /** The node whose failure has stopped the rollout. */
    readonly stoppedBy: () => string | undefined;
}

export function rolloutEntryOf({ run, olds, given }: UpdateRequest): RolloutEntry {
    const { nodeName, clusterId, drift } = olds;
    const hasFailed = drift.some((line) => FAILURES.includes(line));
    return {
        rollout: run.rolloutOf(clusterId),
        self: { nodeName, kind: kindOf(given.role), log: logOf(withLogins(given)), hasFailed },
        stoppedBy: () => run.failures.stoppedBy(clusterId, "turns"),
    };
}

/**
 * Runs an update without an upgrade or a new maintenance. A blocked update is deferred rather than failed, because
 * after a failure Pulumi starts no further step, including one that might unblock it.
 */
export async function converge(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
    postponed: readonly WorkKind[],
): Promise<Updated> {
    const attempt = (hasTurn: boolean): ReturnType<typeof updateOnHost> =>
        updateOnHost(request, { postponed, hasTurn });
    const result = await inTurn(rolloutEntry, await attempt(false), () => attempt(true));
    if ("outs" in result) return result;
    rolloutEntry.self.log.warn(
        `update deferred: ${result.what.replace(/\.$/, "")}; run \`pulumi up\` again afterwards`,
    );
    const { outs } = storeInputs({ ...request, given: withoutUnapplied(request.given, request.olds) });
    return { outs: outs.drift.includes(DEFERRED_UPDATE) ? outs : withAddedDrift(outs, DEFERRED_UPDATE) };
}

/** Runs an upgrade or a maintenance: repairs the node if necessary, prepares it, and applies the change in its turn. */
export async function withScheduledWork(rolloutEntry: RolloutEntry, request: UpdateRequest): Promise<Updated> {
    const { rollout, self } = rolloutEntry;
    const { run, olds, given } = request;
    const [upgrades, maintains] = [needsUpgrade(olds, given), needsMaintenance(olds, given)];
    const pending = ({ outs, made }: Updated): Updated => ({
        made,
        outs: maintains ? withPendingMaintenance(outs, olds) : outs,
    });
    let current: Updated = { outs: withoutPendingUpgrade(olds) };
    const prepareNode = (): ReturnType<typeof prepare> => prepare(newNode(run, withLogins(given), current.outs));

    const queue = await rollout.prepare(self, async () => {
        const first = await prepareNode();
        // A result with `group` is the queue to wait in. Without one, the node may first need a repair.
        if ("group" in first) return first;
        current = await converge(
            rolloutEntry,
            { ...request, olds: current.outs, given: inputsFor(first.version, current.outs, given) },
            ONLY_REPAIR,
        );
        const isRepaired = current.outs.drift.every((line) => line === INTERRUPTED_MAINTENANCE);
        return isRepaired && (maintains || needsUpgrade(current.outs, given)) ? prepareNode() : first;
    });
    const { outs, made } = current;
    if (!("group" in queue))
        return outs.status !== "ready" || requestsMaintenance(outs, given) ? pending(current) : current;

    const drift = upgrades ? INTERRUPTED_UPGRADE : INTERRUPTED_MAINTENANCE;
    const result = await inTurn(rolloutEntry, queue, () =>
        stoppingOnFailure(request, updateOnHost({ ...request, olds: outs }, { postponed: [], hasTurn: true }, drift)),
    );
    if ("outs" in result) return { ...result, made };
    self.log.warn(`${upgrades ? "upgrade" : "maintenance"} deferred: ${result.what}`);
    const rest = { ...request, olds: outs, given: inputsWhileDeferred(given, outs, upgrades) };
    const hasWork = outs.status !== "ready" || !isStoredOnly(editOf(outs, withLogins(rest.given)).changed);
    return pending(hasWork ? await converge(rolloutEntry, rest, ONLY_REPAIR) : { ...storeInputs(rest), made });
}

/**
 * Makes any error stop the rollout of an upgrade or maintenance, even a refusal that changed nothing, so that the
 * cluster is not left half changed.
 */
export function stoppingOnFailure<T>({ run, olds, given }: UpdateRequest, running: Promise<T>): Promise<T> {
    return running.catch((error: unknown) => {
        run.failures.add(given, olds.clusterId, { stops: "turns", name: olds.nodeName });
        throw error;
    });
}

type Deferred = Pick<BlockedTurn, "what">;

/**
 * If `first` is a queue, waits there for the node's turn and runs `attempt`; otherwise returns `first`. A blocked
 * attempt is repeated whenever another node of this run has completed its update.
 */
async function inTurn(
    { rollout, self, stoppedBy }: RolloutEntry,
    first: Updated | Deferred | TurnQueue,
    attempt: () => Promise<Updated | Deferred | TurnQueue>,
): Promise<Updated | Deferred> {
    const unlessStopped: typeof attempt = async () => {
        const failedAt = stoppedBy() ?? self.nodeName;
        return failedAt === self.nodeName ? attempt() : { what: describeStop(failedAt) };
    };
    let result = first;
    while ("group" in result) {
        const since = rollout.completed;
        const next = await rollout.turn(self, result, unlessStopped);
        if (!("what" in next) || !(await rollout.awaitProgress(self, since))) result = next;
    }
    if ("outs" in result) rollout.noteProgress();
    return result;
}

/**
 * The inputs to apply to a deferred node. They include the upgrade's image bundles, because k0s rolls out its new
 * system pods to all nodes, upgraded or not.
 */
function inputsWhileDeferred(given: GivenInputs, outs: NodeOutputs, upgrades: boolean): GivenInputs {
    const kept = withoutUnapplied(given, outs);
    const others = Object.entries(kept.files).filter(([path]) => !isBundle(path, given));
    return upgrades ? { ...kept, files: { ...Object.fromEntries(others), ...bundlesOf(given) } } : kept;
}

/**
 * The inputs for a repair that precedes an upgrade. The node still runs `version`, so it keeps its old containerd
 * drop-ins if the new ones are for containerd 2, which would break containerd 1.
 */
function inputsFor(version: string | undefined, outs: NodeOutputs, requested: GivenInputs): GivenInputs {
    const given = withoutNewMaintenance(requested, outs);
    if (upgradeTarget(given) === undefined) return given;
    if (!movesToContainerd2(version ?? outs.k0sVersion ?? "", given.k0s.version ?? "")) return given;
    const others = Object.entries(given.files).filter(([path]) => !isContainerdDropIn(path));
    const dropIns = Object.entries(inputsOf(outs).files).filter(([path]) => isContainerdDropIn(path));
    return { ...given, files: Object.fromEntries([...others, ...dropIns]) };
}

/** Warns if the node does not run its target version after an operation. */
export function reportVersion(outs: NodeOutputs): NodeOutputs {
    const { k0sVersion } = outs;
    const target = upgradeTarget(outs);
    if (target === undefined || k0sVersion === undefined || k0sVersion === target) return outs;
    const next = isOlder(k0sVersion, target)
        ? `\`pulumi up\` upgrades it once nothing defers it (${documentPath("guides/upgrading.md")}#deferred-nodes)`
        : "it is not downgraded";
    logOf(inputsOf(outs)).warn(`the node runs k0s ${k0sVersion}, not ${target}; ${next}`);
    return withPendingUpgrade(outs);
}
