/**
 * Ends a move that failed or was killed. Its volumes are pointed back only on proof that nothing has written to the
 * copy. Otherwise the move is finished, because the source may be stale.
 */
import { formatMessage } from "../../basics/message";
import type { CopyAction } from "../../adapters/host/volume-copier";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { haveSameAffinity } from "../../decide/workloads/storage-manifests";
import type { MoveRecord, MoveSide } from "../../model/drains/volume-moves";
import { type Operation } from "../operation";
import { loggedStage, withWarning } from "../stage";
import { reachVolumes, VOLUME_SECONDS } from "./hosts";
import { deleteMoveRecord, describeClaims, writeMoveRecord } from "./move-records";
import { readRivals } from "./rival-volumes";
import { deleteVolumeObjects, pointVolumesAt, readUsersOn, repeatUntilDone } from "./volume-objects";
import { rescuePolicyOf } from "../workloads/overrides";

export const settleMove = loggedStage(
    "settling an unfinished move",
    VOLUME_SECONDS,
    async (operation: Operation, record: MoveRecord, keepsCopy: boolean, deadline: Deadline) => {
        const {
            cluster: { kube },
            handover,
            nodeName,
        } = operation;
        const isBroken =
            (await kube.node(record.source))?.ready !== true ||
            (record.source === nodeName && handover?.isServing === false);
        // An unreachable node leaves whatever it holds, so its copy may be all that remains.
        const isSourceLost = isBroken && (record.source !== nodeName || rescuePolicyOf(operation) === undefined);
        if (record.phase !== "copying") {
            // While the volumes point at the source, a pod can return there and make the copy stale.
            const needsCopy =
                isSourceLost &&
                (await pointAt(operation, record, "source")).includes(false) &&
                (await readUsersOn(operation, record, "source")).length === 0;
            if (needsCopy || (await withdrawCopy(operation, record, deadline)) === "maybe-written") {
                await finishMove(operation, record);
                return withWarning(
                    `${describeClaims(record)} stays on ${record.target}, because ${needsCopy ? `${record.source} is broken` : "it may have been written to there"}`,
                );
            }
            await writeMoveRecord(kube, { ...record, phase: "switching" });
            await pointVolumesAt(operation, record, "source");
            await writeMoveRecord(kube, { ...record, phase: "copying" });
        }
        if (isSourceLost) {
            await deleteMoveRecord(kube, record);
            return withWarning(
                `an unverified copy of ${describeClaims(record)} remains in ${describePaths(record, "target")}`,
            );
        }
        if (!keepsCopy) await discardCopy(operation, record);
        return `${describeClaims(record)} is on ${record.source}`;
    },
    { runsAfterEngineExit: true },
);

function pointAt({ cluster }: Operation, { volumes }: MoveRecord, side: MoveSide): Promise<boolean[]> {
    return Promise.all(
        volumes.map(async (volume) =>
            haveSameAffinity((await cluster.kube.storage.volume(volume.name))?.raw, volume[side]),
        ),
    );
}

/** Takes the copy out of use, unless a pod may have written to it. After "unused", no PersistentVolume points at it. */
async function withdrawCopy(
    operation: Operation,
    record: MoveRecord,
    deadline: Deadline,
): Promise<"unused" | "maybe-written"> {
    if (record.phase === "moved") return "maybe-written";
    if (record.phase === "switching" && !(await pointAt(operation, record, "target")).includes(true)) return "unused";
    if ((await readUsersOn(operation, record, "target")).some((pod) => pod.hasStarted)) return "maybe-written";
    const target = await bestEffort(reachVolumes(operation, record.target));
    if (target === undefined) return "maybe-written";
    await writeMoveRecord(operation.cluster.kube, { ...record, phase: "returning" });
    await deleteVolumeObjects(operation, record.volumes);
    // A pod may have run and been deleted unobserved, so only the content is proof.
    const isUnchanged = async (): Promise<boolean> => {
        for (const volume of record.volumes) if (!(await target.isUnchanged(volume, deadline))) return false;
        return true;
    };
    return (await bestEffort(deletePodsOfCopy(operation, record).then(isUnchanged))) ? "unused" : "maybe-written";
}

async function deletePodsOfCopy(operation: Operation, record: MoveRecord): Promise<void> {
    await repeatUntilDone(operation, async () => {
        const pods = await readUsersOn(operation, record, "target");
        for (const pod of pods.filter(({ state }) => state !== "ended"))
            await operation.cluster.kube.deletePod(pod, undefined);
        return pods[0] && `${pods[0].name} is still on ${record.target}`;
    });
}

/** Makes the copy the volume for good. The old directory is kept. */
export async function finishMove(operation: Operation, record: MoveRecord): Promise<void> {
    const { kube } = operation.cluster;
    await writeMoveRecord(kube, { ...record, phase: "moved" });
    await pointVolumesAt(operation, record, "target");
    await tidyUp(operation, record, "target", "release");
    await tidyUp(operation, record, "source", "retire");
    await deleteMoveRecord(kube, record);
    operation.log.line(`the old copy of ${describeClaims(record)} remains in ${describePaths(record, "source")}`);
}

/** The record must be in the phase `copying`. */
export async function discardCopy(operation: Operation, record: MoveRecord): Promise<void> {
    for (const volume of record.volumes) {
        const part = { ...record, volumes: [volume] };
        const claimed = (await readRivals(operation, part, "target")).find(
            ({ availableBytes }) => availableBytes === undefined,
        );
        await tidyUp(operation, part, "target", claimed === undefined ? "discard" : "release");
        if (claimed !== undefined)
            operation.log.warn(
                formatMessage({
                    what: `a copy of ${describeClaims(part)} remains in ${describePaths(part, "target")}`,
                    evidence: `Another claim may have data there, through the PersistentVolume ${claimed.name}.`,
                }),
            );
    }
    await deleteMoveRecord(operation.cluster.kube, record);
}

/** The host may be what has failed, so a failure only warns. */
async function tidyUp(operation: Operation, record: MoveRecord, side: MoveSide, action: CopyAction): Promise<void> {
    const apply = async (): Promise<true> => {
        const host = await reachVolumes(operation, record[side]);
        for (const volume of record.volumes)
            await host.apply(action, volume, Deadline.afterSeconds(operation.inputs.timeouts.files));
        return true;
    };
    await operation.heldLock.assertHeld();
    if ((await bestEffort(apply())) === undefined)
        operation.log.warn(`could not ${action} the copy in ${describePaths(record, side)}`);
}

function describePaths(record: MoveRecord, side: MoveSide): string {
    return `${shortList(record.volumes.map(({ path }) => path))} on ${record[side]}`;
}
