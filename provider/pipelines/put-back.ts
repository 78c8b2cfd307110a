/**
 * An uncordon helps only Pending pods. A pod that is bound to a successor on which it cannot start stays there, so after
 * a failed replacement it is deleted while the successors are tainted. So is a CSI driver's controller whose volumes
 * fail to attach or detach: it may be Ready and still lack credentials, and no volume can return without it.
 */
import { adviceToPaste } from "../basics/message";
import { bestEffort } from "../basics/best-effort";
import { Deadline, waitFor, type WaitOptions } from "../basics/deadline";
import { type Effect, isFailure, type MkeError, reasonOf, recover } from "../basics/errors";
import { formatList } from "../basics/text";
import { describeAttachmentError, isControllerOf, selectFailedAttachments } from "../decide/workloads/attached-volumes";
import { MOUNT_ATTEMPT_MS, selectCandidates, servingPods } from "../decide/workloads/put-back";
import { describePod } from "../decide/workloads/recovery";
import { isStillAwaited } from "../decide/workloads/rules";
import { withSteeringTaint } from "../effects/steering-taint";
import type { NodeObject } from "../model/cluster";
import type { VolumeAttachment } from "../model/drains/attachments";
import { type ObservedWorkload, workloadName, type WorkloadPod } from "../model/drains/workloads";
import { findNodeByName } from "../model/membership/node-lookup";
import { redactToSingleLine } from "../model/options/secrets";
import type { Operation } from "../stages/operation";
import { loggedStage, retryTransientApiErrors, stage, stageValue } from "../stages/stage";
import { readDrainRecords } from "../stages/workloads/drain-records";
import { FitReader } from "../stages/workloads/fit-reader";
import { runSuccessorsOf } from "../stages/workloads/leaving-nodes";
import { WorkloadReader } from "../stages/workloads/reader";
import { readStartFailures } from "../stages/workloads/start-failures";

const PUT_BACK_STAGE = "putting pods back";
/** A StatefulSet creates the new pod only after the old one's grace period, which is 30 s by default. */
const BIND_SECONDS = 90;
const SERVE_SECONDS = 60;

interface StuckWorkload {
    readonly workload: ObservedWorkload;
    readonly pods: readonly WorkloadPod[];
    /** For example, "StatefulSet default/db did not start on w3 (…)". */
    readonly problem: string;
    /** Why the old Node cannot take the pods. */
    readonly misfit: string | undefined;
    /** If false, the pods are on an older Node, which is never tainted, so they might only return to it. */
    readonly isOnSuccessor: boolean;
}

/**
 * Call it after the uncordon that follows `error`. Returns a sentence for each workload that was stuck, and throws only
 * if the lock is lost.
 */
export async function putBackStuckPods(operation: Operation, error: MkeError): Promise<(Effect | string)[]> {
    const { handover, inputs, nodeName } = operation;
    if (!isFailure(error, "timeout") || handover?.kind !== "replacement" || !handover.isServing) return [];
    try {
        const { stuck, successors, failed } = await findStuckWorkloads(operation);
        const movable = stuck.filter(({ misfit, isOnSuccessor }) => misfit === undefined && isOnSuccessor);
        const results = movable.length === 0 ? [] : await putBack(operation, movable, successors);
        const left = stuck.filter((one) => !movable.includes(one)).flatMap((one) => describeLeft(one, nodeName));
        const quote = failed && redactToSingleLine(describeAttachmentError(failed), inputs);
        const quotes = quote === undefined || error.details.what.includes(quote) ? [] : [`The ${quote}.`];
        return [...[...quotes, ...results].map((effect) => ({ effect })), ...left];
    } catch (failure) {
        if (!isFailure(failure) || isFailure(failure, "lock")) throw failure;
        return [{ effect: `Evicted pods may still be down, until the next run puts them back: ${reasonOf(failure)}.` }];
    }
}

function describeLeft({ workload, pods, problem, misfit }: StuckWorkload, nodeName: string): (Effect | string)[] {
    if (misfit !== undefined) return [{ effect: `${problem}, and stays down, because Node ${nodeName} ${misfit}.` }];
    const command = `kubectl delete pod -n ${workload.namespace} ${pods.map(({ name }) => name).join(" ")}`;
    return [
        { effect: `${problem}, and stays down, because only pods on new Nodes are put back.` },
        adviceToPaste("To move it, cordon the Nodes that cannot run it, run this command, and uncordon them:", command),
    ];
}

const findStuckWorkloads = stage(
    "looking for stuck pods",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation) => {
        const { cluster, inputs, nodeName } = operation;
        const { kube } = cluster;
        const [records, nodes] = await Promise.all([readDrainRecords(kube), kube.nodes()]);
        const record = records.find((one) => one.nodeName === nodeName);
        const oldNode = findNodeByName(nodes, nodeName);
        const successors = runSuccessorsOf(operation, nodes);
        const stuck: StuckWorkload[] = [];
        if (record === undefined || oldNode === undefined) return stageValue({ stuck, successors, failed: undefined });
        const successorNames = successors.map(({ name }) => name);
        const otherNames = nodes.map(({ name }) => name).filter((name) => name !== nodeName);
        const fits = new FitReader(kube, nodes);
        const slowMountMs = operation.hasExplicitDrainTimeout ? MOUNT_ATTEMPT_MS : undefined;
        const awaited = record.workloads.filter((workload) => isStillAwaited(inputs.drain, workload));
        const workloads = await new WorkloadReader(kube.workloads).observe(awaited);
        // Without this evidence, the other pods are still put back.
        const attachments = (await bestEffort(readFailedAttachments(operation, workloads))) ?? [];
        for (const workload of workloads) {
            // Every replica on a successor, because any of them may be the leader.
            const moved = workload.pods.filter(
                (pod) => pod.state !== "ended" && successorNames.includes(pod.nodeName ?? ""),
            );
            if (moved[0] !== undefined && attachments.some((attachment) => isControllerOf(workload, attachment))) {
                const problem = `${workloadName(workload)} moved to ${moved[0].nodeName ?? ""}, and its volumes fail to attach or detach`;
                const misfit = await fits.findMisfit(moved[0], oldNode);
                stuck.unshift({ workload, pods: moved, problem, misfit, isOnSuccessor: true });
                continue;
            }
            const down = selectCandidates(workload, record, otherNames, kube.now());
            const all = await readStartFailures(kube, down, slowMountMs);
            const onSuccessors = all.filter(({ pod }) => successorNames.includes(pod.nodeName ?? ""));
            const isOnSuccessor = onSuccessors.length > 0;
            const failures = isOnSuccessor ? onSuccessors : all;
            const [first] = failures;
            if (first === undefined) continue;
            const cause = redactToSingleLine(first.cause, inputs);
            stuck.push({
                workload,
                pods: failures.map(({ pod }) => pod),
                problem: `${workloadName(workload)} did not start on ${first.pod.nodeName ?? ""} (${cause})`,
                misfit: await fits.findMisfit(first.pod, oldNode),
                isOnSuccessor,
            });
        }
        return stageValue({ stuck, successors, failed: attachments[0] });
    },
    { retriesApi: true },
);

async function readFailedAttachments(
    { cluster: { kube }, nodeName }: Operation,
    workloads: readonly ObservedWorkload[],
): Promise<VolumeAttachment[]> {
    const failed = (await kube.storage.attachments()).filter(({ error }) => error);
    if (failed.length === 0) return [];
    return selectFailedAttachments(failed, await kube.storage.volumes(), { nodeName, workloads });
}

const putBack = loggedStage(
    PUT_BACK_STAGE,
    BIND_SECONDS,
    async (
        operation: Operation,
        stuck: readonly StuckWorkload[],
        successors: readonly NodeObject[],
        deadline: Deadline,
    ) => {
        const { cluster, heldLock, inputs } = operation;
        const { kube } = cluster;
        const reader = new WorkloadReader(kube.workloads);
        let workloads = stuck.map(({ workload }) => workload);
        const oldUids = workloads.flatMap(({ pods }) => pods.map(({ uid }) => uid));
        const newPodsOf = ({ pods }: ObservedWorkload): WorkloadPod[] =>
            pods.filter(({ uid }) => !oldUids.includes(uid));
        const waitUntil = (
            isDone: (workload: ObservedWorkload) => boolean,
            options: Pick<WaitOptions<undefined>, "deadline" | "isUninterruptible" | "isReversible">,
        ): Promise<undefined> =>
            waitFor({
                ...options,
                stage: PUT_BACK_STAGE,
                interval: 500,
                poll: async () => {
                    workloads = await reader.observe(workloads);
                    const pending = workloads.filter((workload) => !isDone(workload)).map(workloadName);
                    const isOver = pending.length === 0 || options.deadline.expired;
                    return isOver ? { done: undefined } : { pendingReason: formatList(pending) };
                },
            });

        await heldLock.assertHeld();
        await withSteeringTaint(operation, successors, async () => {
            // Not an eviction: a budget may hold a crashing pod, although it has no Ready replica left to protect.
            for (const pod of stuck.flatMap(({ pods }) => pods))
                await retryTransientApiErrors(PUT_BACK_STAGE, deadline, () => kube.deletePod(pod, undefined));
            const isBound = (workload: ObservedWorkload): boolean =>
                newPodsOf(workload).some(({ nodeName }) => nodeName !== undefined);
            await waitUntil(isBound, { deadline, isUninterruptible: true });
        });
        const serves = (workload: ObservedWorkload): boolean => servingPods(workload, kube.now()).length > 0;
        // This wait changes nothing, so after Ctrl-C or an error, the latest observation is reported.
        const wait = waitUntil(serves, { deadline: Deadline.afterSeconds(SERVE_SECONDS), isReversible: true });
        await recover(wait, "any", () => undefined);

        const sentences = stuck.map(({ problem, workload: before }, index) => {
            const workload = workloads[index] ?? before;
            const [serving] = servingPods(workload, kube.now());
            if (serving !== undefined)
                return `${problem}. It was put back, and serves again on ${serving.nodeName ?? ""}.`;
            const [pod] = newPodsOf(workload);
            const state = pod === undefined ? "no new pod exists" : redactToSingleLine(describePod(pod), inputs);
            return `${problem}. Its pod was deleted to put it back, but it does not serve yet: ${state}.`;
        });
        return stageValue(sentences, `${workloads.filter(serves).length} of ${stuck.length} serve again`);
    },
);
