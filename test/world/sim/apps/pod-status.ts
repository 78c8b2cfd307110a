/** Builders for the `status` of a simulated pod, which has one container. */
import { omitUndefined } from "../../../../provider/basics/omit-undefined";

/** The reason why a container has not started. */
export interface WaitingState {
    readonly reason: string;
    readonly message?: string;
}

export interface PodTimes {
    /** When the kubelet accepted the pod. */
    readonly startTime?: string;
    /** When the container started. */
    readonly startedAt?: string;
    /** When the `Ready` condition last changed. */
    readonly lastTransitionTime?: string;
}

const SCHEDULED = { type: "PodScheduled", status: "True" };
const NOT_READY = { status: "False", reason: "ContainersNotReady", message: "containers with unready status: [main]" };

export const SUCCEEDED_STATUS = {
    phase: "Succeeded",
    conditions: [{ type: "Ready", status: "False", reason: "PodCompleted" }, SCHEDULED],
    containerStatuses: [
        { name: "main", ready: false, restartCount: 0, state: { terminated: { exitCode: 0, reason: "Completed" } } },
    ],
};

export const KILLED_STATUS = {
    phase: "Failed",
    conditions: [{ type: "Ready", status: "False", reason: "PodFailed" }, SCHEDULED],
    containerStatuses: [
        { name: "main", ready: false, restartCount: 0, state: { terminated: { exitCode: 143, reason: "Error" } } },
    ],
};

export interface ContainerState {
    readonly ready: boolean;
    readonly waiting?: WaitingState | undefined;
}

export function scheduledStatus({ ready, waiting }: ContainerState, times: PodTimes = {}): Record<string, unknown> {
    const { startTime, startedAt, lastTransitionTime } = times;
    const state = waiting ? { waiting } : { running: omitUndefined({ startedAt }) };
    const readiness = ready ? { status: "True" } : NOT_READY;
    return omitUndefined({
        phase: waiting ? "Pending" : "Running",
        startTime,
        conditions: [omitUndefined({ type: "Ready", ...readiness, lastTransitionTime }), SCHEDULED],
        containerStatuses: [{ name: "main", ready, restartCount: 0, state }],
    });
}

/** A container that has exited at once, several times. */
export function crashLoopStatus(times: PodTimes): Record<string, unknown> {
    const waiting = { reason: "CrashLoopBackOff", message: "back-off restarting failed container=main" };
    const terminated = { exitCode: 1, reason: "Error", startedAt: times.startTime, finishedAt: times.startTime };
    const container = { name: "main", ready: false, restartCount: 2, state: { waiting }, lastState: { terminated } };
    return { ...scheduledStatus({ ready: false }, times), containerStatuses: [container] };
}

export function unschedulableStatus(message: string): Record<string, unknown> {
    return { phase: "Pending", conditions: [{ ...SCHEDULED, status: "False", reason: "Unschedulable", message }] };
}
