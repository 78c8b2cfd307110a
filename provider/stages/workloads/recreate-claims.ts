/**
 * `volumes: "recreate"` and `"discard"`: deletes the claims of evicted pods, so that their owner creates them again on
 * another Node. The old node still runs, so its provisioner can clean up. The wait for the workloads then covers the new
 * replicas.
 */
import type { Kube } from "../../adapters/kube";
import { bestEffort } from "../../basics/best-effort";
import { Deadline, waitFor } from "../../basics/deadline";
import { isFailure } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { applyMinReadyTime, byOrdinal, describePod } from "../../decide/workloads/recovery";
import { belongsTo, peerStatus } from "../../decide/workloads/replicas";
import { treatmentOf } from "../../decide/workloads/rules";
import { GIVEN_UP_ANNOTATION } from "../../model/drains/volume-moves";
import {
    type Claim,
    type ClaimToRecreate,
    qualifiedName,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import type { DrainConditions } from "../node/drain-node";
import type { Operation } from "../operation";
import { loggedStage, type Outcome, withWarning } from "../stage";
import { erasurePolicyOf, timeoutAdvice } from "./overrides";
import { WorkloadReader } from "./reader";
import { findUnsynced } from "./synced";
import { type PodPollResult, waitForDrainedPods } from "./slow-starts";

const STAGE = "deleting local claims";

type ExistingClaim = ClaimToRecreate & Pick<Claim, "isDisposable" | "volumeName">;

export const deleteClaims = loggedStage(
    STAGE,
    ({ drain }) => drain.timeout,
    async (
        operation: Operation,
        claims: readonly ClaimToRecreate[],
        { drainSlot }: DrainConditions,
        deadline: Deadline,
    ): Promise<Outcome> => {
        const { cluster, heldLock, log } = operation;
        const poll = async (): Promise<PodPollResult<Outcome>> => {
            const existing = await readExistingClaims(cluster.kube, claims);
            await deleteOrphanedPods(cluster.kube, claims);
            if (existing.length === 0) return { done: shortList(claims.map(qualifiedName)) };
            const reasons: string[] = [];
            // One check covers all claims of a pod, because half a replica can neither start nor be replaced.
            const obstacles = new Map<string, string | undefined>();
            for (const claim of existing) {
                const pod = `${claim.namespace}/${claim.podName}`;
                const needsPeers = !claim.isDisposable && !claim.isDiscarded;
                if (needsPeers && !obstacles.has(pod))
                    obstacles.set(pod, await findObstacle(operation, claim, existing));
                const obstacle = needsPeers ? obstacles.get(pod) : undefined;
                reasons.push(`${qualifiedName(claim)} ${obstacle ?? "is being deleted"}`);
                if (obstacle !== undefined || claim.isDisposable) continue;
                await heldLock.assertHeld();
                await drainSlot.assertHeld();
                await giveUpVolume(cluster.kube, claim);
                await cluster.kube.storage.deleteClaim(claim);
                const fate = claim.isDiscarded ? "and its data is lost" : "for its peers to restore";
                log.warn(`claim ${qualifiedName(claim)} was deleted, ${fate}`);
                if (claim.replacement !== undefined) await bestEffort(awaitDeletion(operation, claim));
            }
            // Before Ctrl-C can end the wait, so that no pod is left waiting for a deleted claim.
            await deleteOrphanedPods(cluster.kube, claims);
            const awaitedPods = async (): Promise<WorkloadPod[]> => {
                const workloads = existing.flatMap(({ workload }) => workload ?? []);
                const family = await new WorkloadReader(cluster.kube.workloads).observeWithSiblings(workloads);
                return family.flatMap(({ pods }) => pods);
            };
            return { pendingReason: shortList(reasons, undefined, "; "), awaitedPods };
        };
        const advice = `Get the other replicas Ready and check the claim's finalizers, or ${timeoutAdvice(operation)}.`;
        return waitForDrainedPods(operation, { stage: STAGE, deadline, advice }, poll).catch((error: unknown) => {
            if (!isFailure(error, "timeout") || erasurePolicyOf(operation).protection !== "none") throw error;
            return withWarning(error.details.what);
        });
    },
);

/** A retained volume outlives its claim, and would otherwise stop this removal's retry. */
async function giveUpVolume({ storage }: Kube, { volumeName, uid }: ExistingClaim): Promise<void> {
    if (volumeName !== undefined && (await storage.volume(volumeName))?.isRetained)
        await storage.annotateVolume(volumeName, { [GIVEN_UP_ANNOTATION]: uid });
}

/** Nobody else would create the claim again, so Ctrl-C must not end the run before that is possible. */
function awaitDeletion({ cluster, inputs }: Operation, claim: ClaimToRecreate): Promise<undefined> {
    return waitFor({
        stage: STAGE,
        deadline: Deadline.afterSeconds(inputs.timeouts.api),
        isUninterruptible: true,
        poll: async () =>
            (await readExistingClaims(cluster.kube, [claim])).length === 0
                ? { done: undefined }
                : { pendingReason: `${qualifiedName(claim)} is being deleted` },
    });
}

async function readExistingClaims(kube: Kube, claims: readonly ClaimToRecreate[]): Promise<ExistingClaim[]> {
    const current = await Promise.all(claims.map((claim) => kube.storage.claim(claim)));
    return claims.flatMap((claim, index) =>
        current[index]?.uid === claim.uid
            ? { ...claim, isDisposable: current[index].isDisposable, volumeName: current[index].volumeName }
            : [],
    );
}

/**
 * Why the claim must not be deleted now. The replicas of one workload go one at a time, lowest ordinal first: all
 * replicas must be Ready, except those whose claims still exist on this Node.
 */
async function findObstacle(
    operation: Operation,
    claim: ExistingClaim,
    existing: readonly ExistingClaim[],
): Promise<string | undefined> {
    const {
        cluster: { kube },
        inputs,
        nodeName,
        progress,
    } = operation;
    if (claim.workload === undefined) return "has no workload that could restore it";
    const family = await new WorkloadReader(kube.workloads).observeWithSiblings([claim.workload]);
    const group = family.map((workload) => applyMinReadyTime(workload, kube.now()));
    const [next] = existing
        .filter((other) => belongsTo(group, other))
        .map(({ podName }) => ({ name: podName }))
        .sort(byOrdinal);
    if (next?.name !== claim.podName) return `waits for the replica ${next?.name ?? ""}`;
    // Kubernetes keeps a claim as long as the object of a scheduled pod refers to it.
    const user = group
        .flatMap(({ pods }) => pods)
        .find((pod) => pod.nodeName === nodeName && pod.claims.includes(claim.name));
    if (user !== undefined) return `is still in use${user.awaitsFinalizers ? ` (${describePod(user)})` : ""}`;
    const lost = [...existing, ...(await readExistingClaims(kube, progress.volumePlan?.claimsToRecreate ?? []))];
    const lostClaims = lost.map((other) => ({ ...other, claim: qualifiedName(other) }));
    const hasSyncCommands = treatmentOf(inputs.drain, claim).syncCommands.length > 0;
    if (peerStatus(group, lostClaims, { ...claim, hasSyncCommands }) !== "ready")
        return `waits until the other replicas of ${workloadName(claim.workload)} are Ready`;
    const failure = await findUnsynced(operation, group);
    return failure && `waits, because ${failure}`;
}

/**
 * Deletes the Pending pods whose claim has been deleted. Their owner creates a claim only together with a new pod. A
 * claim that no owner would create is replaced instead.
 */
export async function deleteOrphanedPods(kube: Kube, claims: readonly ClaimToRecreate[]): Promise<void> {
    const namespaces = [...new Set(claims.map(({ namespace }) => namespace))];
    const unscheduledPods = (await Promise.all(namespaces.map((name) => kube.workloads.unscheduledPods(name)))).flat();
    for (const claim of claims) {
        if (claim.replacement !== undefined) {
            if ((await kube.storage.claim(claim)) === undefined)
                await kube.storage.createClaim(claim.namespace, claim.replacement);
            continue;
        }
        const pendingPods = unscheduledPods.filter(
            ({ namespace, state, claims: names }) =>
                namespace === claim.namespace && state !== "ended" && names.includes(claim.name),
        );
        // Read the claim after the pods, so that a new pod is never matched with the absence of its new claim.
        const current = pendingPods.length === 0 ? undefined : await kube.storage.claim(claim);
        if (current !== undefined && !(current.uid === claim.uid && current.isDisposable)) continue;
        for (const pod of pendingPods) await kube.deletePod(pod, undefined);
    }
}
