/** What the first controller at a new version does for the whole cluster, whether it is upgraded or joins. */
import { refuseLateRemovals } from "../decide/plans/late-removals";
import { upgradeByJoin } from "../decide/plans/upgrade-by-join";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import { upgradeTarget } from "../model/upgrade";
import { type DependentUpgrade, prepareDependents } from "../pipelines/prepare-upgrade";
import { dependentUpgrades, inputsOfDependent } from "./dependents";
import type { Situation } from "./look";
import { refusedBy } from "./refused";
import type { Node, Session } from "./session";
import { operationOf, withHost } from "./under-lock";

/** The nodes that this controller prepares. Fails if the run could not upgrade the workers. */
export function dependentsToUpgrade(session: Session, cluster: ClusterFacts): Promise<DependentUpgrade[]> {
    const { run, inputs } = session;
    const workerTargets = run.dependents
        .of(inputs.owner)
        .filter(({ kind }) => kind === "worker")
        .map((worker) => inputsOfDependent(worker, inputs))
        .flatMap((worker) => ("skipped" in worker ? [] : (upgradeTarget(worker) ?? [])));
    const component = run.program.componentOf(inputs.owner);
    const refusal = component && refuseLateRemovals(component, workerTargets, cluster);
    if (refusal !== undefined) throw refusedBy(refusal, inputs.host);
    return dependentUpgrades(session);
}

/** Runs before the lock, and does nothing unless this join starts an upgrade (safety.md 28). */
export async function prepareUpgradeByJoin(node: Node, session: Session, situation: Situation): Promise<void> {
    const upgrade = upgradeByJoin(session.inputs, situation.cluster);
    if (upgrade?.isFirst !== true) return;
    const unlocked = operationOf({ ...node }, { session, held: NO_LOCK }, situation, { token: "" });
    const operation = withHost(unlocked, session, situation);
    if (operation !== undefined)
        await prepareDependents(operation, upgrade, await dependentsToUpgrade(session, situation.cluster));
}
