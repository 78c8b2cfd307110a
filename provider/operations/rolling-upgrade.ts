import { documentPath } from "../basics/documents";
import { withLogins } from "../inputs/controllers";
import type { Origin } from "../model/host";
import { type GivenInputs, kindOf } from "../model/inputs";
import { isOlder } from "../model/k0s-version";
import { INTERRUPTED_UPGRADE, isContainerdDropIn, movesToContainerd2, upgradeTarget } from "../model/upgrade";
import type { Participant, Rollout } from "../run/rollout";
import type { Run } from "../run/run";
import { newProgress } from "../stages/operation";
import { changedInputs, isStoredOnly } from "../state/diff";
import { type NodeOutputs, inputsOf, outputsOf } from "../state/outputs";
import { withoutPendingUpgrade, withPendingUpgrade } from "../state/pending-upgrade";
import { logOf, type Node } from "./session";
import { prepare, type Prepared, upgrade, type UpgradeOutcome } from "./upgrade";

export interface Updated {
    readonly outs: NodeOutputs;
    /** Set if the update joined, adopted or rebuilt the node. */
    readonly made?: Origin | undefined;
}

/** The update without an upgrade. `reconcile` inspects the node, `store` only stores the inputs. */
export interface OrdinaryUpdate {
    readonly reconcile: (olds: NodeOutputs, given: GivenInputs) => Promise<Updated>;
    readonly store: (olds: NodeOutputs, given: GivenInputs) => Updated;
    /** The error, which also stores `drift`. */
    readonly failure: (error: unknown, outs: NodeOutputs, drift: string) => unknown;
}

export function needsUpgrade({ status, k0sVersion, drift }: NodeOutputs, given: GivenInputs): boolean {
    const target = upgradeTarget(given);
    if (target === undefined || status === "joining") return false;
    return k0sVersion === undefined || isOlder(k0sVersion, target) || drift.includes(INTERRUPTED_UPGRADE);
}

/** One node's part in a rolling upgrade: repair it if necessary, prepare it, then upgrade it in its turn or defer (safety.md 26). */
export function updateWithUpgrade(
    run: Run,
    olds: NodeOutputs,
    given: GivenInputs,
    ordinary: OrdinaryUpdate,
): Promise<Updated> {
    const inputs = withLogins(given);
    const rollout = run.rolloutOf(olds.clusterId);
    const self: Participant = { nodeName: olds.nodeName, kind: kindOf(inputs.role), log: logOf(inputs) };
    let current: Updated = { outs: withoutPendingUpgrade(olds) };
    const node = (): Node => ({
        inputs,
        run,
        state: current.outs,
        progress: newProgress(current.outs.installedBinary),
    });

    const repairAndPrepare = async (): Promise<Prepared | undefined> => {
        const first = await prepare(node(), current.outs);
        if ("group" in first) return first;
        current = await ordinary.reconcile(current.outs, inputsFor(first.version, current.outs, given));
        rollout.noteProgress();
        if (current.outs.status !== "ready" || !needsUpgrade(current.outs, given)) return undefined;
        const second = await prepare(node(), current.outs);
        return "group" in second ? second : undefined;
    };

    return rollout.participate(self, async () => {
        const prepared = await rollout.prepare(self, repairAndPrepare);
        if (prepared === undefined) return current;
        const { outs, made } = current;
        const outcome = await inTurn(rollout, self, prepared, () => {
            const upgrading = node();
            return upgrade(upgrading, outs).catch((error: unknown) => {
                throw upgrading.progress.hostChanged ? ordinary.failure(error, outs, INTERRUPTED_UPGRADE) : error;
            });
        });
        if ("upgraded" in outcome)
            return { outs: outputsOf(given, { ...outcome.upgraded, origin: outs.origin }), made };
        self.log.line(`warning: upgrade deferred: ${outcome.deferred}`, "quiet");
        const rest = inputsFor(outs.k0sVersion, outs, given);
        const hasWork = outs.status !== "ready" || !isStoredOnly(changedInputs({ ...outs }, { ...withLogins(rest) }));
        return hasWork ? ordinary.reconcile(outs, rest) : { ...ordinary.store(outs, rest), made };
    });
}

/** A blocked node tries again whenever another node of this run has completed. */
async function inTurn(
    rollout: Rollout,
    self: Participant,
    { group, limit }: Prepared,
    attempt: () => Promise<UpgradeOutcome>,
): Promise<UpgradeOutcome> {
    for (;;) {
        const since = rollout.completed;
        const outcome = await rollout.upgrade(self, group, limit, async () =>
            rollout.failedAt === undefined ? attempt() : { deferred: `the rollout stopped at ${rollout.failedAt}` },
        );
        if ("upgraded" in outcome) rollout.noteProgress();
        if ("upgraded" in outcome || !(await rollout.awaitProgress(self, since))) return outcome;
    }
}

/** The inputs to apply to a node that stays on `version` for now: drop-ins for containerd 2 would break its containerd 1. */
function inputsFor(version: string | undefined, outs: NodeOutputs, given: GivenInputs): GivenInputs {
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
        ? `the next \`pulumi up\` upgrades it (${documentPath("guides/upgrading.md")}#deferred-nodes)`
        : "it is not downgraded";
    logOf(inputsOf(outs)).line(`warning: the node runs k0s ${k0sVersion}, not ${target}; ${next}`, "quiet");
    return withPendingUpgrade(outs);
}
