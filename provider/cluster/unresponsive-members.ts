/**
 * An operation checks the health of every etcd member many times. If a controller is powered off, each check would wait
 * for a network timeout. This file remembers such members, so that only the first check waits.
 *
 * A running controller renews Kubernetes Leases (its "heartbeats"). Its member is presumed dead after a minute without
 * a heartbeat.
 */
import type { Kube } from "../adapters/kube";
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import type { Member } from "../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge, type HeartbeatFacts } from "../model/membership/heartbeats";

/**
 * Milliseconds to wait for a member that is presumed dead. This exceeds the 2 s that an API server takes to respond if
 * its etcd is hung (observed.md 6).
 */
const DEAD_MEMBER_TIMEOUT = 3000;

/**
 * The presumed dead members that did not respond, by Kubernetes client and member ID. The value is "asking" while a
 * background query is in flight, and "idle" otherwise.
 */
const unresponsiveByClient = new WeakMap<Kube, Map<bigint, "asking" | "idle">>();

/**
 * Runs `query`, a request to the API server on the member's host.
 *
 * If the member is presumed dead, the first call waits at most `DEAD_MEMBER_TIMEOUT`. Later calls return "unresponsive"
 * at once and repeat the query in the background, until the member responds or renews a Lease.
 */
export async function queryMemberFailFast<T>(
    kube: Kube,
    member: Pick<Member, "id" | "name" | "peerHosts">,
    query: () => Promise<T | "unresponsive">,
    readHeartbeats: () => Promise<HeartbeatFacts>,
): Promise<T | "unresponsive"> {
    const { id } = member;
    const unresponsiveMembers = unresponsiveByClient.getOrInsert(kube, new Map());
    const hasHeartbeatStopped = async (): Promise<boolean> =>
        heartbeatAge(member, await readHeartbeats()) >= DEAD_AFTER_MS;
    const trackInBackground = (response: Promise<T | "unresponsive">): void => {
        unresponsiveMembers.set(id, "asking");
        response.then(
            (result) => {
                // Another call may have removed the entry in the meantime. Do not add it again.
                if (result === "unresponsive" && unresponsiveMembers.has(id)) unresponsiveMembers.set(id, "idle");
                else unresponsiveMembers.delete(id);
            },
            () => unresponsiveMembers.delete(id),
        );
    };
    if (unresponsiveMembers.has(id) && (await hasHeartbeatStopped())) {
        if (unresponsiveMembers.get(id) === "idle") trackInBackground(query());
        return "unresponsive";
    }
    unresponsiveMembers.delete(id);
    const response = query();
    const timeoutError = new Error("no response yet");
    try {
        return await awaitWithDeadline(Deadline.after(DEAD_MEMBER_TIMEOUT), response, () => timeoutError);
    } catch (error) {
        // Pass on the query's own error.
        if (error !== timeoutError) return response;
        // Keep waiting for a slow member that still has heartbeats.
        if (!(await hasHeartbeatStopped())) return response;
        trackInBackground(response);
        return "unresponsive";
    }
}
