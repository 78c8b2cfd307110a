/**
 * Points PersistentVolumes at a Node. Their node affinity is immutable, so each is deleted and created again. Its claim
 * is Lost meanwhile, which keeps every pod from mounting it. Neither Ctrl-C nor the engine's exit interrupts this.
 */
import { Deadline, waitFor } from "../../basics/deadline";
import { isIntact } from "../../decide/workloads/storage-manifests";
import type { MoveRecord, MoveSide, PlannedMove } from "../../model/drains/volume-moves";
import { hasFinished, type WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { withdrawOffers } from "./rival-volumes";

const SELECTED_NODE_ANNOTATION = "volume.kubernetes.io/selected-node";

/** Repeats `step` until it returns no reason to wait. */
export function repeatUntilDone(
    { heldLock, inputs, nodeName }: Operation,
    step: () => Promise<string | undefined>,
): Promise<undefined> {
    return waitFor({
        stage: "switching volumes",
        host: nodeName,
        deadline: Deadline.afterSeconds(inputs.timeouts.api, "timeouts.api"),
        isUninterruptible: true,
        concern: "workloads",
        poll: async () => {
            await heldLock.assertHeld();
            const pendingReason = await step();
            return pendingReason === undefined ? { done: undefined } : { pendingReason };
        },
    });
}

export async function deleteVolumeObjects(operation: Operation, volumes: MoveRecord["volumes"]): Promise<void> {
    const { storage } = operation.cluster.kube;
    for (const { name } of volumes)
        await repeatUntilDone(operation, async () => {
            await storage.deleteVolumeObject(name);
            return (await storage.volume(name)) && `volume ${name} is being deleted`;
        });
}

/** Returns once the volumes are bound, because the checks for losses ignore a volume that is not. */
export async function pointVolumesAt(operation: Operation, record: MoveRecord, side: MoveSide): Promise<void> {
    const { storage } = operation.cluster.kube;
    for (const volume of record.volumes) {
        await repeatUntilDone(operation, async () => {
            if (!isIntact((await storage.volume(volume.name))?.raw, volume[side])) {
                await storage.deleteVolumeObject(volume.name);
                await storage.createVolume(volume[side]);
            }
            if ((await storage.claim(volume.claim))?.uid !== volume.claimUid) return undefined;
            const current = await storage.volume(volume.name);
            if (current?.claim === undefined || !isIntact(current.raw, volume[side]))
                return `volume ${volume.name} is not bound`;
            // The change also makes Kubernetes bind the claim now, instead of at its next resynchronisation.
            await storage.annotateClaim(volume.claim, { [SELECTED_NODE_ANNOTATION]: record[side] });
            return undefined;
        });
    }
    await repeatUntilDone(operation, () => withdrawOffers(operation, record, side).then(() => undefined));
}

/** The pods that refer to one of the claims, including those that have finished. */
export async function readUsers(
    { cluster: { kube } }: Operation,
    { volumes }: Pick<PlannedMove, "volumes">,
): Promise<WorkloadPod[]> {
    const pods = await kube.workloads.podsInNamespace(volumes[0]?.claim.namespace ?? "", []);
    return pods.filter(({ claims }) => volumes.some(({ claim }) => claims.includes(claim.name)));
}

export async function readUsersOn(operation: Operation, record: MoveRecord, side: MoveSide): Promise<WorkloadPod[]> {
    return (await readUsers(operation, record)).filter((pod) => pod.nodeName === record[side] && !hasFinished(pod));
}
