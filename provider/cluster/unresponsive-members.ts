import type { Kube } from "../adapters/kube";
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import type { Member } from "../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge, type HeartbeatFacts } from "../model/heartbeats";

/**
 * Milliseconds to wait for an etcd member whose controller has stopped renewing its Leases (its heartbeats). This
 * exceeds the 2 s that an API server takes to respond if its etcd is hung (observed.md 6).
 */
const DEAD_MEMBER_TIMEOUT = 3000;

/** The IDs of the members that did not respond, per client. "asking" means that a background query is in flight. */
const unresponsiveByClient = new WeakMap<Kube, Map<bigint, "asking" | "idle">>();

/**
 * Queries the API server on an etcd member's host, and returns "silent" if it does not respond. If the member has had
 * no heartbeat for a minute, only the first call waits for a response. Later calls return "silent" at once and repeat
 * the query in the background, until the member responds or renews a Lease.
 */
export async function queryUnlessDead<T>(
    kube: Kube,
    member: Pick<Member, "id" | "name" | "peerHosts">,
    query: () => Promise<T | "silent">,
    readHeartbeats: () => Promise<HeartbeatFacts>,
): Promise<T | "silent"> {
    const { id } = member;
    const unresponsiveMembers = unresponsiveByClient.get(kube) ?? new Map<bigint, "asking" | "idle">();
    unresponsiveByClient.set(kube, unresponsiveMembers);
    const hasHeartbeatStopped = async (): Promise<boolean> =>
        heartbeatAge(member, await readHeartbeats()) >= DEAD_AFTER_MS;
    const trackInBackground = (response: Promise<T | "silent">): void => {
        unresponsiveMembers.set(id, "asking");
        response.then(
            (result) =>
                result === "silent" && unresponsiveMembers.has(id)
                    ? unresponsiveMembers.set(id, "idle")
                    : unresponsiveMembers.delete(id),
            () => unresponsiveMembers.delete(id),
        );
    };
    if (unresponsiveMembers.has(id) && (await hasHeartbeatStopped())) {
        if (unresponsiveMembers.get(id) === "idle") trackInBackground(query());
        return "silent";
    }
    unresponsiveMembers.delete(id);
    const response = query();
    const timeoutError = new Error("no response yet");
    try {
        return await awaitWithDeadline(Deadline.after(DEAD_MEMBER_TIMEOUT), response, () => timeoutError);
    } catch (error) {
        if (error !== timeoutError || !(await hasHeartbeatStopped())) return response;
        trackInBackground(response);
        return "silent";
    }
}
