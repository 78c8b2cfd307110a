/**
 * Prepares the other nodes when a cluster's upgrade starts.
 *
 * Pulumi updates worker w1 only after controller c1 has finished; w1 is a "dependent" of c1. If w1 cannot run the new
 * k0s version, its own update would find that out too late. So the first controller to get the new version "prepares"
 * its dependents beforehand: it checks their compatibility, and copies the k0s binary and image bundles to them.
 */
import { rowLog } from "../../basics/diagnostics";
import { reasonOf, recover } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { Queue } from "../../basics/queue";
import { planUpgradePreparation, type SkippedPreparation } from "../../decide/join/early-copy";
import { refuseLateRemovals } from "../../decide/removal/late-removals";
import { toRefusedError } from "../../decide/plans/refusal";
import { upgradeByJoin } from "../../decide/upgrade/upgrade-by-join";
import type { ClusterFacts } from "../../model/cluster";
import { imageBundlesOf } from "../../model/machine/image-bundles";
import type { NodeInputs } from "../../model/inputs";
import type { DeclaredDependent } from "../../model/program/intent";
import { containsCiphertext } from "../../model/program/stack-state";
import { isObject } from "../../model/raw-object";
import { isFollower, upgradeTarget, withFollowedVersion } from "../../model/versions/upgrade";
import { type DependentUpgrade, prepareDependents, warnNotPrepared } from "../../pipelines/prepare-upgrade";
import { findMissingSupply } from "../../stages/upgrade/follower-supplies";
import { diagnosticRowOf } from "../../state/outputs";
import { readStoredNodes } from "../inventory/lists";
import { validDependentInputs, inputsOfDependent } from "../reconcile/dependents";
import { hostOperationOf } from "../reconcile/operation";
import { tryConnectAndProbe } from "../reconcile/other-hosts";
import type { Session } from "../reconcile/session";
import type { ReconcileRound } from "../reconcile/task";
import { suppliesOf } from "./follower-hold";
import { withVersionFromState } from "./target-version";

const PARALLEL_PROBES = 64;

const LATE_BUNDLES_WARNING =
    "its image bundles arrive only with its own update; until then, k0s's system pods on it may lack their new images";

/** Returns the dependents to prepare. `session` holds the controller's inputs and connections. */
export async function planDependentUpgrades(session: Session, cluster: ClusterFacts): Promise<DependentUpgrade[]> {
    const { run, inputs } = session;
    const workers = run.dependents.listWaitingFor(inputs.owner).filter(({ kind }) => kind === "worker");
    const decided = await Promise.all(validDependentInputs(workers, inputs).map((one) => withVersion(session, one)));
    // A follower waits for the next run instead.
    const workerTargetVersions = decided.flatMap((worker) => (isFollower(worker) ? [] : (upgradeTarget(worker) ?? [])));
    const component = run.program.componentOf(inputs);
    // Pulumi runs deletes last, so a controller that was removed from `hosts` keeps its old version until the run ends.
    // Refuse if the upgraded kubelets would be a minor version ahead of that controller's API server.
    const departures = run.departures(cluster.helperController.clusterId);
    const refusal = component && refuseLateRemovals(component.prefix, workerTargetVersions, cluster, departures);
    if (refusal !== undefined) throw toRefusedError(refusal, inputs.host);
    return probeDependents(session);
}

/**
 * An upgrade can also start with a join: c4 joins at a newer k0s version than c1, c2 and c3 run. In that case, this
 * function prepares c4's dependents (safety.md 28). It runs before the lock is taken. `round` is the current attempt of
 * the join, with its connections and the observed state.
 */
export async function prepareUpgradeByJoin(round: ReconcileRound): Promise<void> {
    const { session, facts } = round;
    const upgrade = upgradeByJoin(facts.inputs, facts.cluster);
    if (upgrade?.isFirstController !== true || facts.host === undefined) return;
    // `session.node` tracks the join's progress. Clone it, so that work on other hosts does not count as progress.
    const operation = hostOperationOf({
        ...round,
        session: { ...session, node: { ...session.node } },
        plan: { host: facts.host },
    });
    await prepareDependents(operation, upgrade, await planDependentUpgrades(session, facts.cluster));
}

async function withVersion({ run, inputs }: Session, dependent: NodeInputs): Promise<NodeInputs> {
    return { ...dependent, ...(await withVersionFromState(run, { ...dependent }, inputs)) };
}

/** The dependents that are due for an upgrade. Warns about those that cannot be prepared. */
async function probeDependents(session: Session): Promise<DependentUpgrade[]> {
    const queue = new Queue(PARALLEL_PROBES);
    // `claim` gives the dependents to only one controller, so that no host is prepared twice.
    const upgrades = session.run.dependents.claim(session.inputs.owner, "upgrade").map(async (dependent) => {
        const upgrade = await queue.run(() => findPendingUpgrade(dependent, session));
        if (upgrade === undefined || !("skipped" in upgrade)) return upgrade;
        warnOfSkippedDependent(dependent, session, upgrade.skipped);
        return undefined;
    });
    return (await Promise.all(upgrades)).filter((upgrade) => upgrade !== undefined);
}

function warnOfSkippedDependent(dependent: DeclaredDependent, session: Session, reason: string): void {
    // Show the warnings on the dependent's row in Pulumi's progress display.
    const log = rowLog(diagnosticRowOf({ owner: dependent.owner, role: dependent.kind }), "status");
    warnNotPrepared(log, reason);
    const inputs = inputsOfDependent(dependent, session.inputs);
    if (!("skipped" in inputs) && Object.keys(imageBundlesOf(inputs)).length > 0) log.warn(LATE_BUNDLES_WARNING);
}

/** Returns undefined if there is nothing to prepare, and `{ skipped: reason }` if the dependent cannot be prepared. */
async function findPendingUpgrade(
    dependent: DeclaredDependent,
    session: Session,
): Promise<DependentUpgrade | SkippedPreparation | undefined> {
    const declared = inputsOfDependent(dependent, session.inputs);
    if ("skipped" in declared) return declared;
    const inputs = await withVersion(session, declared);
    if (upgradeTarget(inputs) === undefined) return undefined;
    const machine = await tryConnectAndProbe(session.run, withFollowedVersion(inputs));
    if ("skipped" in machine) return machine;
    const pending = planUpgradePreparation(
        machine.hostFacts,
        machine.inputs,
        session.cluster.helperControllerFacts.clusterId,
    );
    if (pending === undefined || "skipped" in pending) return pending;
    const {
        files: previousFiles,
        installFlags = inputs.installFlags,
        k0sConfig,
    } = await readStoredInputs(session, dependent);
    const storedSettings = { installFlags, taints: inputs.taints, ...omitUndefined({ k0sConfig }) };
    const known = { machine: { ...machine, previousFiles }, storedSettings };
    if (!isFollower(inputs)) return { ...known, ...pending };
    // A follower that stays behind refuses nothing, and only receives its bundles.
    const prepared = findMissingSupply(machine, suppliesOf(session)).then((reason) => ({
        ...known,
        change: reason === undefined ? pending.change : undefined,
    }));
    return recover(prepared, "any", (error) => ({ skipped: reasonOf(error) }));
}

/** Pulumi has not shown the dependent's state yet. Omits what the exported state lacks, or has as a secret. */
async function readStoredInputs(
    { run }: Session,
    { kind, owner }: DeclaredDependent,
): Promise<Partial<Pick<NodeInputs, "files" | "installFlags" | "k0sConfig">>> {
    const stored = await readStoredNodes(run, owner);
    if ("unreadable" in stored) return {};
    const outputs = stored.nodes.find((node) => node.kind === kind && node.owner === owner)?.resource?.outputs ?? {};
    return Object.fromEntries(
        Object.entries(outputs)
            .filter(([, value]) => isObject(value) || Array.isArray(value))
            .filter(([, value]) => !containsCiphertext(value)),
    );
}
