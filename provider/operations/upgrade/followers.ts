/**
 * Upgrades workers after their controllers, although nothing orders their resources. A worker may wait in its own update
 * only for controllers that Pulumi has started: it holds one of the slots of `--parallel`, which the others need.
 * Otherwise it is handed over to the run's last call, and its state gets the new version only with a refresh.
 */
import { checkOrWarn } from "../../basics/best-effort";
import { formatMessage } from "../../basics/message";
import { settleAll } from "../../basics/settle-all";
import { formatList } from "../../basics/text";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import type { NodeObject } from "../../model/cluster";
import { isControllerNode } from "../../model/membership/node-identity";
import type { StoredInputs } from "../../model/inputs";
import { withoutHiddenInputs } from "../../model/program/hidden-inputs";
import type { DeclaredNode } from "../../model/program/manifest";
import { areInSameStack, buildNodeUrn, parseOwner } from "../../model/program/owner";
import { willCheck } from "../../model/program/selection";
import { isOlder, isSameKubernetesVersion } from "../../model/versions/k0s-version";
import { isFollower } from "../../model/versions/upgrade";
import { waitForOtherOperations } from "../../run/in-flight";
import type { Run } from "../../run/run";
import type { VersionEntry } from "../../run/versions";
import type { NodeOutputs } from "../../state/outputs";
import { needsUpgrade } from "../../state/pending-upgrade";
import { readPulumiCommand } from "../reconcile/pulumi-command";
import { stackLog } from "../reconcile/stored-outputs";
import { logOf } from "../reconcile/target";
import { markMaintenancePending, postponeUpgrade, runUpdate } from "../update/rolling-update";
import type { UpdateRequest, UpdateResult } from "../update/update-attempt";
import { readOwnCluster } from "./read-cluster";
import { withTargetVersion } from "./target-version";

/** `runUpdate` for a worker that is due for an upgrade. */
export async function updateAfterControllers(request: UpdateRequest): Promise<UpdateResult> {
    const { run, olds, newInputs } = request;
    const entry = run.versions.find({ ...newInputs });
    const listAwaited = (): DeclaredNode[] => listOutstandingControllers(run, olds.clusterId);
    if (entry === undefined || newInputs.upgrade === "in-place") return runUpdate(request);
    entry.isHandedOver = listAwaited().length > 0;
    // A worker with a version of its own is checked and receives its binary meanwhile.
    if (!isFollower(newInputs)) return runUpdate(request);
    const postponed = entry.isHandedOver ? await postponeUpgrade(request) : undefined;
    const listWaitedFor = (): DeclaredNode[] => {
        // Until Pulumi shows a controller that an earlier run has upgraded, the program may have reverted its version.
        const awaited = listOutstandingControllers(run, olds.clusterId, { includesUpgraded: true });
        if (awaited.length === 0) return [];
        if (run.versions.isPatient()) return awaited;
        return listAwaited().every((node) => entryOf(run, node)?.step === "updating") ? listAwaited() : [];
    };
    await waitForOtherOperations(
        () => listWaitedFor().map(({ owner }) => parseOwner(owner).name),
        logOf(run.storedInputs(olds)),
    );
    const isReverted = run.versions.rolloutOf(olds.clusterId) === undefined;
    if (postponed !== undefined && !isReverted && listAwaited().length > 0)
        return { ...markMaintenancePending(request, postponed), isHandedOver: true };
    entry.isHandedOver = false;
    const { targetVersion: _, ...declared } = newInputs;
    return runUpdate({ ...request, olds: postponed?.outs ?? olds, newInputs: isReverted ? declared : newInputs });
}

/** Takes a worker back from the run's last call if its controllers are done. Returns its inputs with their version. */
export async function followFinishedRollout({
    run,
    olds,
    newInputs,
}: UpdateRequest): Promise<StoredInputs | undefined> {
    const entry = run.versions.find({ ...newInputs });
    if (entry === undefined || listOutstandingControllers(run, olds.clusterId).length > 0) return undefined;
    entry.isHandedOver = false;
    return (await withTargetVersion(run, olds, { ...newInputs })) as unknown as StoredInputs;
}

function entryOf(run: Run, { kind, owner }: DeclaredNode): VersionEntry | undefined {
    return run.versions.find({ role: kind, owner });
}

/** The declared nodes for which this run may still have a step. */
function listOutstanding(run: Run): DeclaredNode[] {
    const command = readPulumiCommand();
    return run.program.nodes().filter((node) => {
        const { step } = entryOf(run, node) ?? {};
        const isUnseen = step === undefined || step === "stored";
        return isUnseen ? willCheck(command, buildNodeUrn(node.owner, node.kind)) !== false : step !== "done";
    });
}

function listOutstandingControllers(
    run: Run,
    clusterId: string | undefined,
    { includesUpgraded = false } = {},
): DeclaredNode[] {
    const rollout = run.versions.rolloutOf(clusterId);
    return listOutstanding(run).filter((node) => {
        const entry = entryOf(run, node);
        if (node.kind === "worker" || entry === undefined) return node.kind === "controller";
        // An earlier run has upgraded it, so Pulumi may have no step for it.
        const isUpgraded = entry.step === "stored" && rollout !== undefined && entry.outs.k0sVersion === rollout;
        return entry.outs.clusterId === clusterId && (includesUpgraded || !isUpgraded);
    });
}

/** For the run's last call. `update` is the whole of a node's update. */
export async function finishRollouts(
    run: Run,
    update: (id: string, olds: NodeOutputs, newInputs: StoredInputs) => Promise<void>,
): Promise<void> {
    if (run.isCancelled || run.failures.all.length > 0) return;
    const workers = run.versions
        .list("worker")
        .filter(({ isHandedOver, step }) => isHandedOver && step === "done")
        .filter(({ outs }) => run.versions.rolloutOf(outs.clusterId) !== undefined);
    const awaitsControllers = new Map<string | undefined, boolean>();
    const upgrade = async (worker: VersionEntry): Promise<void> => {
        const { id, outs, inputs } = worker;
        const hasOutstanding = (): boolean => listOutstandingControllers(run, outs.clusterId).length > 0;
        if (awaitsControllers.getOrInsertComputed(outs.clusterId, hasOutstanding)) return;
        worker.isHandedOver = false;
        await run.versions.trackUpdate(inputs, async () => {
            const { targetVersion: _, ...declared } = withoutHiddenInputs(inputs);
            const news = await withTargetVersion(run, outs, declared);
            if (needsUpgrade(outs, news)) await update(id, outs, news as unknown as StoredInputs);
        });
    };
    await settleAll(...workers.map(upgrade));
    await warnOfWorkersBehind(run);
}

/** Once a rollout has no step left in this run, names the cluster's older workers in one warning. */
export async function warnOfWorkersBehind(run: Run): Promise<void> {
    const { versions } = run;
    if (versions.unreported.size === 0 || listOutstanding(run).length > 0) return;
    const clusterIds = [...versions.unreported];
    versions.unreported.clear();
    for (const clusterId of clusterIds) {
        const version = versions.rolloutOf(clusterId);
        const controllers = versions.listInCluster("controller", clusterId).filter(({ step }) => step === "done");
        const outs = controllers.find((entry) => entry.outs.k0sVersion === version)?.outs;
        if (version === undefined || outs === undefined) continue;
        const log = stackLog(outs.owner, "pulumi-mke");
        const listWorkers = readOwnCluster(run, outs, async (kube) => {
            const cluster = { members: [], controlNodes: await kube.controlNodes() };
            return (await kube.nodes()).filter((node) => !isControllerNode(node, cluster));
        });
        const workers = (await checkOrWarn(log, "which workers stay behind", listWorkers)) ?? [];
        const byReason = Map.groupBy(workers, (node) => explainOlderWorker(run, node, outs, version));
        const evidence = [...byReason].flatMap(([reason, nodes]) =>
            reason === undefined ? [] : `${formatList(nodes.map(({ name }) => name))}: ${reason}`,
        );
        if (evidence.length > 0)
            log.warn(formatMessage({ what: `workers stay behind the controllers' k0s ${version}`, evidence }));
    }
}

/** Undefined if the worker has the version, or leaves in this run. */
function explainOlderWorker(run: Run, node: NodeObject, controller: NodeOutputs, version: string): string | undefined {
    const { kubeletVersion = version, annotations } = node;
    const owner = annotations[OWNER_ANNOTATION];
    const entry = run.versions.find({ role: "worker", owner });
    if (entry?.reason !== undefined) return entry.reason;
    if (isSameKubernetesVersion(kubeletVersion, version) || !isOlder(kubeletVersion, version)) return undefined;
    if (owner === undefined) return "not managed by pulumi-mke; upgrade or replace the machine";
    if (!areInSameStack(owner, controller.owner))
        return `managed by the stack ${parseOwner(owner).stack}; raise the worker's \`k0s.version\` there`;
    if (entry === undefined)
        return run.program.resourceOf({ role: "worker", owner }) && "not part of this run; run a full `pulumi up`";
    if (entry.outs.nodeName !== node.name) return undefined;
    if (entry.outs.upgrade === "never") return 'has `upgrade: "never"`';
    if (needsUpgrade(entry.outs, entry.outs)) return "deferred; the next `pulumi up` tries again";
    const declared = entry.outs.k0s.version;
    return declared !== undefined && !isOlder(declared, version)
        ? 'its `k0s.version` was only stored; set `upgrade: "in-place"`'
        : `set the worker's \`k0s.version\` to ${version}`;
}
