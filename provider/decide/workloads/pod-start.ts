/** Why a pod has not started. Its status shows pull errors, but only its events show mount errors and running pulls. */
import type { PodEvent, WaitingContainer } from "../../model/drains/pod-start";

const PULL_ERRORS = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "ImageInspectError",
    "RegistryUnavailable",
    "SignatureValidationFailed",
];
/** The kubelet has not reported on the container's image yet. */
const UNDECIDED_REASONS = ["", "ContainerCreating", "PodInitializing"];
const PULL_EVENTS = ["Pulling", "Pulled", "Failed"];
const MOUNT_ERRORS = ["FailedMount", "FailedMapVolume", "FailedAttachVolume"];
/** The kubelet gives up a CSI call after two minutes. The driver carries on, and aborts the next call for that volume. */
const CSI_TIMEOUT = /DeadlineExceeded|deadline exceeded|code = Aborted|timed out waiting for external-attacher/;
const OWNERSHIP_CHANGE = "VolumePermissionChangeInProgress";

export function hasPullError({ reason }: WaitingContainer): boolean {
    return PULL_ERRORS.includes(reason);
}

export function isUndecided({ reason }: WaitingContainer): boolean {
    return UNDECIDED_REASONS.includes(reason);
}

export function describeFault({ reason, message }: Pick<WaitingContainer, "reason" | "message">): string {
    return message === "" ? reason : `${reason}: ${message}`;
}

/** When the kubelet last worked on one of the pod's images: `now` during a pull, and 0 if it never has. */
export function lastPullActivity(events: readonly PodEvent[], now: number): number {
    const pulls = events.filter(({ reason }) => PULL_EVENTS.includes(reason));
    const hasEnded = (start: PodEvent): boolean =>
        pulls.some(
            ({ reason, fieldPath, lastSeenAt }) =>
                reason !== "Pulling" && fieldPath === start.fieldPath && lastSeenAt >= start.lastSeenAt,
        );
    if (pulls.some((event) => event.reason === "Pulling" && !hasEnded(event))) return now;
    return Math.max(0, ...pulls.map(({ lastSeenAt }) => lastSeenAt));
}

/** True if the kubelet has begun to change a volume's ownership, or has got past the volumes to the images. */
export function hasProgressed(events: readonly PodEvent[]): boolean {
    return events.some(({ reason }) => reason === OWNERSHIP_CHANGE || PULL_EVENTS.includes(reason));
}

/** The error that keeps the pod's volumes from being mounted, if it still does. */
export function findMountError(events: readonly PodEvent[]): PodEvent | undefined {
    if (hasProgressed(events)) return undefined;
    const attachments = events.filter(({ reason }) => reason === "SuccessfulAttachVolume");
    return events
        .filter(({ reason }) => MOUNT_ERRORS.includes(reason))
        .filter((error) => attachments.every(({ lastSeenAt }) => lastSeenAt < error.lastSeenAt))
        .toSorted((one, other) => one.lastSeenAt - other.lastSeenAt)
        .at(-1);
}

export function isCsiTimeout({ message }: PodEvent): boolean {
    return CSI_TIMEOUT.test(message);
}

/** A single error is common while a new Node's CSI driver or a volume's old attachment settles. */
export function keepsFailingToMount(events: readonly PodEvent[]): boolean {
    const error = findMountError(events);
    return error !== undefined && error.count > 1 && !isCsiTimeout(error);
}
