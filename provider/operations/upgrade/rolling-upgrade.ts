import { documentPath } from "../../basics/documents";
import { withLogins } from "../../inputs/controllers";
import { type GivenInputs, kindOf } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import { INTERRUPTED_MAINTENANCE, requestsMaintenance } from "../../model/maintenance";
import { INTERRUPTED_UPGRADE, isContainerdDropIn, movesToContainerd2, upgradeTarget } from "../../model/upgrade";
import type { Participant, Rollout } from "../../run/rollout";
import { isStoredOnly } from "../../state/diff";
import { storingDrift } from "../../state/failed-update";
import { inputsOf, type NodeOutputs, outputsOf } from "../../state/outputs";
import { needsMaintenance, withoutNewMaintenance, withPendingMaintenance } from "../../state/pending-maintenance";
import { withoutPendingUpgrade, withPendingUpgrade } from "../../state/pending-upgrade";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { storeInputs, type Updated, updateOnHost, type UpdateRequest } from "../update/on-host";
import { editOf } from "../update/repair";
import { prepare, type Prepared, upgrade, type UpgradeOutcome } from "./upgrade";

export function needsUpgrade({ status, k0sVersion, drift }: NodeOutputs, given: GivenInputs): boolean {
    const target = upgradeTarget(given);
    if (target === undefined || status === "joining") return false;
    return k0sVersion === undefined || isOlder(k0sVersion, target) || drift.includes(INTERRUPTED_UPGRADE);
}

/** One node's part in a rolling upgrade or maintenance: repair it if necessary, prepare it, then take its turn or defer (safety.md 26, 34). */
export function updateWithUpgrade(request: UpdateRequest): Promise<Updated> {
    const { run, id, olds, given } = request;
    const inputs = withLogins(given);
    const rollout = run.rolloutOf(olds.clusterId);
    const self: Participant = { nodeName: olds.nodeName, kind: kindOf(inputs.role), log: logOf(inputs) };
    let current: Updated = { outs: withoutPendingUpgrade(olds) };
    const [upgrades, maintains] = [needsUpgrade(olds, given), needsMaintenance(olds, given)];
    const postponed = ({ outs, made }: Updated): Updated => ({
        made,
        outs: maintains ? withPendingMaintenance(outs, olds) : outs,
    });

    const repairAndPrepare = async (): Promise<Prepared | undefined> => {
        const first = await prepare(newNode(run, inputs, current.outs));
        if ("group" in first) return first;
        current = await updateOnHost({
            ...request,
            olds: current.outs,
            given: inputsFor(first.version, current.outs, given),
        });
        rollout.noteProgress();
        if (current.outs.status !== "ready" || !(maintains || needsUpgrade(current.outs, given))) return undefined;
        const second = await prepare(newNode(run, inputs, current.outs));
        return "group" in second ? second : undefined;
    };

    return rollout.participate(self, async () => {
        const prepared = await rollout.prepare(self, repairAndPrepare);
        if (prepared === undefined) {
            const isOpen = current.outs.status !== "ready" || requestsMaintenance(current.outs, given);
            return isOpen ? postponed(current) : current;
        }
        const { outs, made } = current;
        const outcome = await inTurn(rollout, self, prepared, () => {
            const node = newNode(run, inputs, outs);
            return upgrade(node).catch((error: unknown) => {
                const drift = upgrades ? INTERRUPTED_UPGRADE : INTERRUPTED_MAINTENANCE;
                throw node.progress.hostChanged ? storingDrift(error, { id, given, outs, drift }) : error;
            });
        });
        if ("upgraded" in outcome)
            return { outs: outputsOf(given, { ...outcome.upgraded, origin: outs.origin }), made };
        self.log.line(`warning: ${upgrades ? "upgrade" : "maintenance"} deferred: ${outcome.deferred}`, "quiet");
        const rest = { ...request, olds: outs, given: inputsFor(outs.k0sVersion, outs, given) };
        const hasWork = outs.status !== "ready" || !isStoredOnly(editOf(outs, withLogins(rest.given)).changed);
        return postponed(hasWork ? await updateOnHost(rest) : { ...storeInputs(rest), made });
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

/** The inputs to apply to a node whose turn has not come. It stays on `version`, and drop-ins for containerd 2 would break containerd 1. */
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
    logOf(inputsOf(outs)).line(`warning: the node runs k0s ${k0sVersion}, not ${target}; ${next}`, "quiet");
    return withPendingUpgrade(outs);
}
