/**
 * The first controller to run a new k0s version, by an upgrade or by a join, also prepares the upgrade of its
 * "dependents": the nodes whose updates Pulumi starts only after that controller has finished.
 */
import { rowLog } from "../../basics/diagnostics";
import { Queue } from "../../basics/queue";
import { planUpgradePreparation, type SkippedPreparation } from "../../decide/plans/early-copy";
import { refuseLateRemovals } from "../../decide/plans/late-removals";
import { toRefusedError } from "../../decide/plans/refusal";
import { upgradeByJoin } from "../../decide/plans/upgrade-by-join";
import type { ClusterFacts } from "../../model/cluster";
import { imageBundlesOf } from "../../model/image-bundles";
import type { DeclaredDependent } from "../../model/intent";
import { upgradeTarget } from "../../model/upgrade";
import { type DependentUpgrade, prepareDependents, warnNotPrepared } from "../../pipelines/prepare-upgrade";
import { diagnosticRowOf } from "../../state/outputs";
import { validDependentInputs, inputsOfDependent, connectToDependent } from "../reconcile/dependents";
import { hostOperationOf } from "../reconcile/operation";
import type { Session } from "../reconcile/session";
import type { Round } from "../reconcile/task";

const PARALLEL_PROBES = 64;

const LATE_BUNDLES_WARNING =
    "its image bundles arrive only with its own update; until then, k0s's system pods on it may lack their new images";

/** Returns the dependents that need an upgrade. Throws if this run would be unable to upgrade the workers. */
export function planDependentUpgrades(session: Session, cluster: ClusterFacts): Promise<DependentUpgrade[]> {
    const { run, inputs } = session;
    const workers = run.dependents.listWaitingFor(inputs.owner).filter(({ kind }) => kind === "worker");
    const workerTargetVersions = validDependentInputs(workers, inputs).flatMap((worker) => upgradeTarget(worker) ?? []);
    const component = run.program.componentOf(inputs);
    const refusal = component && refuseLateRemovals(component, workerTargetVersions, cluster);
    if (refusal !== undefined) throw toRefusedError(refusal, inputs.host);
    return probeDependents(session);
}

/**
 * Prepares the dependents if this join adds the first controller with a new k0s version (safety.md 28). Runs before the
 * lock is taken.
 */
export async function prepareUpgradeByJoin(round: Round): Promise<void> {
    const { session, facts } = round;
    const upgrade = upgradeByJoin(facts.inputs, facts.cluster);
    if (upgrade?.isFirstController !== true || facts.host === undefined) return;
    // Work on a copy of the node, because copying files to other hosts must not count as progress of this node's join.
    const operation = hostOperationOf({
        ...round,
        session: { ...session, node: { ...session.node } },
        plan: { host: facts.host },
    });
    await prepareDependents(operation, upgrade, await planDependentUpgrades(session, facts.cluster));
}

/** The dependents that are due for an upgrade. Warns about those that cannot be prepared. */
async function probeDependents(session: Session): Promise<DependentUpgrade[]> {
    const queue = new Queue(PARALLEL_PROBES);
    const upgrades = session.run.dependents.claim(session.inputs.owner, "upgrade").map(async (dependent) => {
        const upgrade = await queue.run(() => findPendingUpgrade(dependent, session));
        if (upgrade === undefined || !("skipped" in upgrade)) return upgrade ?? [];
        const log = rowLog(diagnosticRowOf({ owner: dependent.owner, role: "worker" }), "status");
        warnNotPrepared(log, upgrade.skipped);
        const inputs = inputsOfDependent(dependent, session.inputs);
        if (!("skipped" in inputs) && Object.keys(imageBundlesOf(inputs)).length > 0) log.warn(LATE_BUNDLES_WARNING);
        return [];
    });
    return (await Promise.all(upgrades)).flat();
}

async function findPendingUpgrade(
    dependent: DeclaredDependent,
    session: Session,
): Promise<DependentUpgrade | SkippedPreparation | undefined> {
    const inputs = inputsOfDependent(dependent, session.inputs);
    if ("skipped" in inputs) return inputs;
    if (upgradeTarget(inputs) === undefined) return undefined;
    const machine = await connectToDependent(inputs);
    if ("skipped" in machine) return machine;
    const pending = planUpgradePreparation(machine.hostFacts, machine.inputs, session.cluster.helperFacts.clusterId);
    return pending === undefined || "skipped" in pending ? pending : { machine, ...pending };
}
