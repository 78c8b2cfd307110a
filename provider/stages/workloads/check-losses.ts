/**
 * Asks what a drain or a removal would cost, and refuses if the table says so (safety.md 38). A removal asks before the
 * drain, for what is already certain, and again before its first irreversible step.
 */
import type { Kube } from "../../adapters/kube";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { toRecorded } from "../../decide/workloads/baseline";
import { type Evidence, isVolumeLoss, losses, type VolumeEvidence } from "../../decide/workloads/losses";
import { awaitsNodeDeletion, type Loss, type Policy, stops } from "../../decide/workloads/protection";
import { applyMinReadyTime } from "../../decide/workloads/recovery";
import { mayBeDeletedWithNode, survivesReinstall } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { DrainInputs, NodeInputs } from "../../model/inputs";
import { redactToSingleLine } from "../../model/secrets";
import { type ClaimToRecreate, type DrainRecord, parseQualifiedName } from "../../model/workloads";
import type { HostOperation, Operation } from "../operation";
import { type Action, action, stage, stageValue } from "../stage";
import {
    findStrandedVolumes,
    leavingNamesOf,
    readDrainContext,
    readEvictionEvidence,
    readPeers,
    readRemainingPods,
    readSystemPods,
    remainingOf,
} from "./evidence";
import { adviceFor } from "./loss-advice";
import { erasurePolicyOf, policyOf } from "./overrides";
import { WorkloadReader } from "./reader";

const STAGE = "checking for losses";
/** Begins a dry run's warning about a loss that would stop the removal, but that is not certain yet. */
export const UNCERTAIN_REFUSAL = "the removal is refused unless this changes first";

type Subject = Operation & Pick<HostOperation, "isDryRun">;

interface Findings {
    readonly losses: readonly Loss[];
    readonly otherAffectedNodes?: readonly string[];
}

/** Refuses a removal before its drain. Warns about the losses that do not stop it, and plans `deleteLocalData`. */
export const checkLossesBeforeDrain = lossCheck(async (operation: Subject, node: NodeObject) => {
    const { cluster, handover, inputs, nodeName, progress, log, isDryRun = false } = operation;
    const policy = erasurePolicyOf(operation);
    const isProtected = policy.protection !== "none";
    const found = await requireNoStoppingLoss(operation, policy, async () => {
        const { volumes, otherAffectedNodes } = await readVolumes(operation, node);
        const evidence: Evidence = {
            nodeName,
            volumes,
            drain: inputs.drain,
            remainingNames: remainingOf(operation, operation.clusterFacts.nodes).map(({ name }) => name),
            ...(isProtected &&
                inputs.drain.enabled &&
                (await readEvictionEvidence(cluster.kube, nodeName, inputs.drain, { isRemoval: true }))),
            // In a replacement, the successors must pass all health checks, and those include the DaemonSets.
            systemPods: isProtected && policy.kind === "shrink" ? await readSystemPods(operation, node) : undefined,
        };
        return { losses: losses(evidence), otherAffectedNodes };
    });
    const recreatesClaims =
        inputs.drain.recreateClaims === true && handover?.isServing === true && policy.kind !== "destroy";
    const recreated = found.filter(isVolumeLoss).filter(({ kind }) => recreatesClaims && kind === "replicated-volume");
    const accepted = found.filter((loss) => !(recreated as Loss[]).includes(loss));
    for (const loss of accepted) log.warn(describeWarning(operation, loss));
    if (isDryRun) for (const { volume } of recreated) log.warn(`claim ${volume.claim} would be deleted and recreated`);
    progress.lostClaims = accepted.filter(isVolumeLoss).map(({ volume }) => volume.claim);
    progress.claimsToRecreate = recreated.flatMap(({ volume }) => toClaimToRecreate(volume));
});

/** Asks again after the drain and `hooks.beforeStop`, which may have taken long. */
export const checkLossesBeforeErasure = lossCheck(
    async (operation: Subject, node: NodeObject, drainRecord: DrainRecord | undefined) => {
        const { cluster, inputs, nodeName, progress } = operation;
        const policy = erasurePolicyOf(operation);
        await requireNoStoppingLoss(operation, policy, async () => {
            const observed = await new WorkloadReader(cluster.kube.workloads).observe(drainRecord?.workloads ?? []);
            const workloads = observed.map((workload) => applyMinReadyTime(workload, cluster.kube.now()));
            const wasUncordoned =
                progress.isDrained === true && (await cluster.kube.node(nodeName))?.unschedulable === false;
            const evidence: Evidence = {
                nodeName,
                volumes: (await readVolumes(operation, node)).volumes,
                // A claim that was to be recreated must be gone by now.
                drain: inputs.drain.recreateClaims ? {} : inputs.drain,
                remainingPods: wasUncordoned ? await readRemainingPods(operation) : [],
                evicted: drainRecord && {
                    workloads,
                    context: await readDrainContext(operation, drainRecord, workloads),
                },
            };
            return { losses: losses(evidence).filter((loss) => !awaitsNodeDeletion(policy, loss)) };
        });
    },
);

/** Refuses the drain of an update, such as a reboot, if an evicted pod would not return. */
export const checkLossesOfUpdate = lossCheck(async (operation: Subject) => {
    const { cluster, inputs, nodeName, log } = operation;
    const found = await requireNoStoppingLoss(operation, policyOf(operation), async () => ({
        losses: await findLossesOfUpdate(cluster.kube, nodeName, inputs.drain),
    }));
    for (const loss of found) log.warn(describeWarning(operation, loss));
});

export async function findLossesOfUpdate(kube: Kube, nodeName: string, drain: DrainInputs): Promise<Loss[]> {
    // `drain.protection` guards pods without an owner only against a removal.
    return losses({
        nodeName,
        drain,
        ...(await readEvictionEvidence(kube, nodeName, drain, { isRemoval: false })),
        evictablePods: [],
    });
}

function lossCheck<Args extends readonly unknown[]>(
    run: (operation: Subject, ...args: Args) => Promise<void>,
): Action<Subject, Args> {
    return action(run, () => [STAGE]);
}

/** The volumes that the removal gives up. Also decides whether the Node object must outlive the reset. */
async function readVolumes(
    operation: Operation,
    node: NodeObject,
): Promise<{ volumes: VolumeEvidence[]; otherAffectedNodes: readonly string[] }> {
    const { cluster, handover, inputs, kind, progress } = operation;
    const { stranded, otherAffectedNodes } = await findStrandedVolumes(
        cluster.kube,
        node.name,
        leavingNamesOf(operation),
    );
    // A delete-first replacement may yet join in the right zone for a network volume.
    const atRisk = stranded.filter(({ isLocal }) => isLocal || handover?.kind !== "delete-first");
    const erasedDirectories = [inputs.dataDir, inputs.kubeletRootDir ?? inputs.dataDir];
    // Only a worker can join under a Node that still exists.
    const kept = atRisk.filter(
        (volume) =>
            handover?.pendingSuccessor?.keepsVolumes === true &&
            survivesReinstall(volume, erasedDirectories) &&
            (kind === "worker" || !mayBeDeletedWithNode(volume, node)),
    );
    progress.keepsNode = kept.some((volume) => mayBeDeletedWithNode(volume, node));
    const lost = atRisk.filter((volume) => !kept.includes(volume));
    return { volumes: await readPeers(operation, lost), otherAffectedNodes };
}

const readFindings = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (_: Operation, read: () => Promise<Findings>) => stageValue(await read()),
    { retriesApi: true },
);

/** Returns the last findings, once `isTransient` is false for them or the time is up. */
const awaitTransientLosses = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    async (
        operation: Operation,
        read: () => Promise<Findings>,
        transientLosses: (findings: Findings) => readonly Loss[],
        deadline: Deadline,
    ) => {
        const poll = async (): Promise<PollResult<Findings>> => {
            const findings = await read();
            const awaited = transientLosses(findings);
            return awaited.length === 0 || deadline.expired
                ? { done: findings }
                : { pendingReason: describeLosses(operation, awaited) };
        };
        const isReversible = operation.handover !== undefined;
        return stageValue(
            await waitFor({ stage: STAGE, deadline, interval: 2000, maxInterval: 5000, isReversible, poll }),
        );
    },
);

/** Returns the losses that do not stop the operation. Waits if all those that do may go away by themselves. */
async function requireNoStoppingLoss(
    operation: Subject,
    policy: Policy,
    read: () => Promise<Findings>,
): Promise<readonly Loss[]> {
    const { inputs, isDryRun = false, progress, wasAlreadyChanged } = operation;
    const stoppingLosses = (findings: Findings): Loss[] =>
        findings.losses.filter((loss) => stops(policy, loss) && (!isDryRun || isCertain(policy, loss)));
    const transientLosses = (findings: Findings): Loss[] => {
        const stopping = stoppingLosses(findings);
        return stopping.every(({ isTransient }) => isTransient) ? stopping : [];
    };
    let findings = await readFindings(operation, read);
    if (transientLosses(findings).length > 0) findings = await awaitTransientLosses(operation, read, transientLosses);
    const stopping = stoppingLosses(findings);
    if (stopping.length === 0) return findings.losses;
    const verdict = operation.handover === undefined ? "it is not drained" : "it stays in the cluster";
    throw new RefusedError({
        stage: STAGE,
        host: inputs.host,
        topic: "workloads",
        what: `${verdict}, because ${describeLosses(operation, stopping)}`,
        advice: [
            nothingChangedNote(wasAlreadyChanged || progress.hostChanged),
            adviceFor(operation, stopping, findings.otherAffectedNodes),
        ],
    });
}

/** False if time, or a node that joins before the removal, may remove the loss. A dry run sees neither. */
function isCertain({ kind }: Policy, loss: Loss): boolean {
    const mayAttachToNewNode = isVolumeLoss(loss) && !loss.volume.isLocal && kind === "replacement";
    return loss.isTransient !== true && !mayAttachToNewNode;
}

export function describeLosses({ inputs }: { readonly inputs: Partial<NodeInputs> }, found: readonly Loss[]): string {
    const descriptions = found.map((loss) => (isVolumeLoss(loss) ? loss.what : redactToSingleLine(loss.what, inputs)));
    return shortList(descriptions, undefined, "; ");
}

function describeWarning(operation: Subject, loss: Loss): string {
    const what = describeLosses(operation, [loss]);
    if (operation.isDryRun !== true) return isVolumeLoss(loss) ? `the removal strands data: ${what}` : what;
    if (operation.handover === undefined) return dryRunStrandingWarning(what);
    if (stops(erasurePolicyOf(operation), loss)) return `${UNCERTAIN_REFUSAL}: ${what}`;
    return isVolumeLoss(loss) ? `the removal would strand data: ${what}` : what;
}

/** The warning for a dry run that does not know the kind of the removal, or its `drain.protection`. */
export function dryRunStrandingWarning(description: string): string {
    return `a removal would strand data: ${description}; by default, a replacement is refused unless a new Node can use it`;
}

function toClaimToRecreate({ claim, claimUid, podName, workload }: VolumeEvidence): ClaimToRecreate[] {
    return workload ? [{ ...parseQualifiedName(claim), uid: claimUid, podName, workload: toRecorded(workload) }] : [];
}
