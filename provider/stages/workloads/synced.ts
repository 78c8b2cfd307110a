/** Runs the `synced` commands of `drain.rules`, for applications whose replicas are Ready before they have all data. */
import { Deadline } from "../../basics/deadline";
import type { Obstacle, VolumeEvidence } from "../../decide/workloads/losses";
import { readyPods } from "../../decide/workloads/recovery";
import { treatmentOf } from "../../decide/workloads/rules";
import { redactCommandOutput, redactToSingleLine } from "../../model/options/secrets";
import {
    type DrainRecord,
    type ObservedWorkload,
    qualifiedName,
    type RecordedWorkload,
} from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { loggedStage } from "../stage";
import { policyOf } from "./overrides";
import { WorkloadReader } from "./reader";
import { type PodPollResult, waitForDrainedPods } from "./slow-starts";

const STAGE = "waiting for replicas to synchronise";

/** Checks each Ready pod, and describes the first failure. A command's text may be secret, so it is never quoted. */
export async function findUnsynced(
    { cluster, inputs, mayHaveSecretRules }: Operation,
    workloads: readonly ObservedWorkload[],
): Promise<string | undefined> {
    for (const pod of workloads.flatMap(readyPods)) {
        const environment = { NAMESPACE: pod.namespace, POD: pod.name, NODE: pod.nodeName ?? "" };
        for (const [index, command] of treatmentOf(inputs.drain, pod).syncCommands.entries()) {
            const deadline = Deadline.afterSeconds(inputs.timeouts.hook, "timeouts.hook");
            const result = await cluster.helperController.runCommand(command, deadline, environment);
            if (result === "busy") return `another command is running on ${cluster.helperController.address}`;
            if (result.exitCode === 0) continue;
            const isSecret = mayHaveSecretRules() ? true : undefined;
            const output = redactToSingleLine(redactCommandOutput(result.output, command, isSecret), inputs).trim();
            return `synced[${index}] exits with ${result.exitCode} for ${qualifiedName(pod)}${output && `: ${output}`}`;
        }
    }
    return undefined;
}

/** A broken node's replica is not drained and restored, so its peers must have all data before it is given up. */
export async function findUnsyncedPeers(
    operation: Operation,
    volumes: readonly VolumeEvidence[],
): Promise<Map<string, Obstacle>> {
    const { cluster, inputs, nodeName } = operation;
    const obstacles = new Map<string, Obstacle>();
    for (const { name, subject, workload, peers } of volumes) {
        const { volumes: fate, syncCommands } = treatmentOf(inputs.drain, subject);
        if (fate !== "recreate" || syncCommands.length === 0 || workload === undefined || peers !== "ready") continue;
        const family = await new WorkloadReader(cluster.kube.workloads).withSiblings(workload);
        const elsewhere = family.map((each) => ({
            ...each,
            pods: each.pods.filter((pod) => pod.nodeName !== nodeName),
        }));
        const what = await findUnsynced(operation, elsewhere);
        const advice = "Run `pulumi up` again once the other replicas have all data.";
        if (what !== undefined) obstacles.set(name, { what, advice, isTransient: true });
    }
    return obstacles;
}

/** Waits until the commands succeed for the record's workloads, unless the node's checks are waived. */
export async function awaitSynced(
    operation: Operation,
    record: DrainRecord | undefined,
    { isBeforeDrain = false } = {},
): Promise<void> {
    const { workloads = [], claimsToRecreate = [] } = record ?? {};
    // A replica that was not Ready before the drain has no baseline, but its new copy must be complete too.
    const checked = [...workloads, ...claimsToRecreate.flatMap(({ workload }) => workload ?? [])];
    const hasCommands = operation.inputs.drain.rules?.some(({ synced }) => Array.isArray(synced));
    if (hasCommands && checked.length > 0 && policyOf(operation).protection !== "none")
        await pollCommands(operation, checked, isBeforeDrain);
}

const pollCommands = loggedStage(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, workloads: readonly RecordedWorkload[], isBeforeDrain: boolean, deadline: Deadline) => {
        const reader = new WorkloadReader(operation.cluster.kube.workloads);
        const poll = async (): Promise<PodPollResult<undefined>> => {
            // An earlier attempt may have evicted the replica that the commands would wait for.
            const affected = isBeforeDrain
                ? (await reader.observe(workloads)).filter((workload) =>
                      readyPods(workload).some(({ nodeName }) => nodeName === operation.nodeName),
                  )
                : workloads;
            const pendingReason = await findUnsynced(operation, await reader.observeWithSiblings(affected));
            return pendingReason === undefined ? { done: undefined } : { pendingReason };
        };
        const wait = { stage: STAGE, deadline, interval: 2000, maxInterval: 10_000 };
        return waitForDrainedPods(operation, { ...wait, isReversible: operation.handover !== undefined }, poll);
    },
);
