import { defined } from "../basics/defined";
import { reasonOf } from "../basics/errors";
import type { Refusal } from "../decide/plans/refusal";
import { withLogins } from "../inputs/controllers";
import type { GivenInputs, NodeInputs } from "../model/inputs";
import { upgradeTarget } from "../model/upgrade";
import type { Run } from "../run/run";
import { type HostOperation, newProgress } from "../stages/operation";
import { changedInputs, isStoredOnly } from "../state/diff";
import { FAILED_UPDATE, storingDrift } from "../state/failed-update";
import { type FoundOutputs, InitFailure, type NodeOutputs, outputsOf } from "../state/outputs";
import { type Addition, addition, addUnder } from "./add-node";
import { applyUpdate } from "./apply-update";
import { knowledgeOf } from "./decide";
import { decideUpdate, type UpdatePlan } from "./decide-update";
import { foundHalfMade, foundIn, keyToKnow } from "./found";
import type { Situation } from "./look";
import { requireSameCluster } from "./other-cluster";
import { Prefetch } from "./prefetch";
import { nameAgain, rebuildNode } from "./rebuild";
import { reconcile } from "./reconcile/loop";
import type { Abandon, Task } from "./reconcile/task";
import { planWithoutDead, successionOf } from "./remove-dead";
import { retireOldControllers } from "./retire-controllers";
import { prepareUpgradeByJoin } from "./start-upgrade";
import { logOf, type Node, type Session } from "./session";
import { type LockScope, onHost, operationOf } from "./under-lock";
import { pooledOperation } from "./upgrade";
import { recordResource } from "../stages/membership/record-resource";
import { foundDown, ifStillUnreachable, type StoreOnly, storeWhileDown } from "./store-while-down";
import { additionAfterDead } from "./succession";
import { settingsBefore } from "./changes";
import { needsUpgrade, type OrdinaryUpdate, reportVersion, type Updated, updateWithUpgrade } from "./rolling-upgrade";

/**
 * Brings a node to what the program says: finishes an add that did not reach its end, repairs what drifted, and applies
 * changed inputs. It looks again under the lock, so that old drift does nothing to a node that is healthy now. `made`: how it made
 * the machine a node, where it did.
 */
export async function update(run: Run, id: string, olds: NodeOutputs, given: GivenInputs): Promise<Updated> {
    await requireSameCluster(olds, withLogins(given));
    if (olds.status === "joining" || needsUpgrade(olds, given)) await retireOldControllers(run, withLogins(given));
    const ordinary: OrdinaryUpdate = {
        reconcile: (outs, inputs) => updateOnHost(run, id, outs, inputs),
        store: (outs, inputs) => ({ outs: stored(outs, withLogins(inputs), inputs) }),
        failure: (error, outs, drift) => storingDrift(error, { id, given, outs, drift }),
    };
    const apply = onlyStores(olds, withLogins(given)) ? ordinary.store : ordinary.reconcile;
    const updated = await (needsUpgrade(olds, given)
        ? updateWithUpgrade(run, olds, given, ordinary)
        : apply(olds, given));
    return { ...updated, outs: reportVersion(updated.outs) };
}

async function updateOnHost(run: Run, id: string, olds: NodeOutputs, given: GivenInputs): Promise<Updated> {
    const news = withLogins(given);
    const action = olds.status === "joining" ? "add" : "update";
    const inputs = action === "add" ? run.program.withRoomToReplace(news) : news;
    const node: Node = { inputs, run, state: olds, progress: newProgress(olds.installedBinary) };
    const failed = (operation: HostOperation, error: unknown): InitFailure =>
        new InitFailure({ id, inputs: given, outs: outputsOf(given, foundHalfMade(operation)), error });
    const adding = finishing(node, olds, failed);
    // What its removal needs must get into the state, although nothing can be done for the node any more.
    const abandon = (cause: unknown): undefined => {
        if (!changesOnlyStored(olds, news)) throw cause;
        logOf(news).line(`warning: ${reasonOf(cause)}; only its inputs are stored`, "quiet");
    };
    const found = await run.inFlight
        .track(node, action, () =>
            Prefetch.during(node, (prefetch) => converge({ ...adding, prefetch }, olds, abandon)),
        )
        .catch(ifStillUnreachable(olds, abandon))
        .catch((error: unknown) => {
            // With any other status, the state already calls for another update.
            const isNew = olds.status === "ready" && node.progress.hostChanged;
            throw isNew ? storingDrift(error, { id, given, outs: olds, drift: FAILED_UPDATE }) : error;
        });
    if (found === undefined) return { outs: stored(olds, news, given) };
    const { origin: made } = found;
    return { outs: outputsOf(given, { ...found, origin: made ?? olds.origin }), made };
}

async function converge(
    adding: Addition,
    olds: NodeOutputs,
    abandon: Abandon<undefined>,
): Promise<FoundOutputs | undefined> {
    const { node } = adding;
    if (olds.status === "joining") return (await reconcile(node, { ...additionAfterDead(adding), abandon }))?.found;
    const result = await reconcile(node, { ...repair(node, olds, adding), abandon });
    if (result === undefined || !("mark" in result)) return result;
    const { node: renamed } = result;
    return (await node.run.inFlight.track(renamed, "add", () => reconcile(renamed, addition(result)))).found;
}

function onlyStores(olds: NodeOutputs, news: NodeInputs): boolean {
    // The opt-in may be removed in the middle of a rollout, which only the cluster can tell.
    if (news.role !== "worker" && upgradeTarget(olds) !== undefined && upgradeTarget(news) === undefined) return false;
    return olds.status === "ready" && olds.drift.length === 0 && changesOnlyStored(olds, news);
}

function stored(olds: NodeOutputs, news: NodeInputs, given: GivenInputs): NodeOutputs {
    const outs = outputsOf(given, { ...foundIn(olds), hostKey: keyToKnow(news, olds.hostKey) });
    // A controller's output mirrors its record in the cluster, which was not written.
    return news.role === "worker" || olds.lifecycle !== undefined ? outs : withoutLifecycle(outs);
}

function withoutLifecycle({ lifecycle: _, ...outs }: NodeOutputs): NodeOutputs {
    return outs;
}

function changesOnlyStored(olds: NodeOutputs, news: NodeInputs): boolean {
    const changed = changedInputs({ ...olds }, { ...news });
    return changed.length > 0 && isStoredOnly(changed);
}

/** The add pipeline from where it was interrupted. A failure after its first change keeps the node in state as half made. */
function finishing(node: Node, olds: NodeOutputs, failed: Addition["failed"]): Addition {
    return {
        ...{ node, mark: olds, knowledge: knowledgeOf(olds), remembered: olds, failed },
        ...defined({ given: settingsBefore(node.inputs, olds) }),
    };
}

/** The result is an `Addition` if a rebuild has removed a worker that must join under another name. */
function repair(
    node: Node,
    olds: NodeOutputs,
    adding: Addition,
): Task<UpdatePlan | StoreOnly, FoundOutputs | Addition> {
    const lifecycle = node.run.program.lifecycleOf(node.inputs.owner);
    return {
        action: "update",
        remembered: olds,
        lockScope: (situation, session) => lockScopeOf(session, olds, situation),
        onPlanned: ({ plan: { kind } }) => void (node.mayRebuild = kind === "rebuild" || kind === "refuse"),
        plan: (session, seen) => {
            const plan = (situation: Situation): UpdatePlan | Refusal =>
                decideUpdate(session, situation, knowledgeOf(olds, seen.record), olds);
            if (node.inputs.role === "worker" || seen.situation.host === undefined)
                return storeWhileDown(session, seen.situation, olds) ?? plan(seen.situation);
            return planWithoutDead(node, seen.situation, successionOf(session, seen), {
                plan,
                isBlocked: needsAllVoters,
            });
        },
        prepare: async (session, { situation, plan }) => {
            if (plan.kind === "rebuild") await prepareUpgradeByJoin(node, session, situation);
        },
        apply: async ({ situation, plan }, locked) => {
            switch (plan.kind) {
                case "store":
                    await recordResource(operationOf(node, locked, situation, olds), olds.memberId, lifecycle);
                    locked.session.log.line(
                        `warning: ${plan.why}; its settings are stored, and the drift remains`,
                        "quiet",
                    );
                    return foundDown(olds);
                case "finish":
                    return addUnder(adding, locked);
                case "rebuild":
                    return rebuildNode(adding, olds, { situation, plan }, locked);
                case "repair": {
                    const create = plan.changes.restart || plan.repair.isPreventive ? pooledOperation : operationOf;
                    const operation = onHost(create(node, locked, situation, olds), locked.session, plan.host);
                    // The helper's own k0s may restart meanwhile.
                    Object.assign(node.progress, { begun: true, isResumable: true });
                    const found = await applyUpdate(node, operation, plan);
                    await recordResource(operation, found.memberId, lifecycle);
                    return found;
                }
            }
        },
    };
}

/** A controller restarts or rejoins only while all other members are healthy. */
function needsAllVoters(plan: UpdatePlan): boolean {
    return plan.kind !== "repair" || plan.changes.settings !== undefined || plan.changes.restart;
}

/** The machine, too, unless it is a new one with a name of its own: that name is locked before the machine, for the second half. */
function lockScopeOf(session: Session, olds: NodeOutputs, { host, nodeName }: Situation): LockScope {
    const isRenamed = host !== undefined && nameAgain(session, olds, host) !== nodeName;
    return { nodeName, machineId: isRenamed ? undefined : host?.machineId };
}
