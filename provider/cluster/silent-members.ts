import type { Kube } from "../adapters/kube";
import { before, Deadline } from "../basics/deadline";
import type { Member } from "../model/cluster";
import { DEAD_AFTER, heartbeatAge, type Heartbeats } from "../model/heartbeats";

/**
 * Milliseconds to wait for an etcd member whose controller has stopped renewing its Leases (its heartbeats). This
 * exceeds the 2 s that an API server takes to respond if its etcd is hung (observed.md 6).
 */
const FIRST_WAIT = 3000;

/** The IDs of the members that did not respond, per client. "asking" means that a background query is in flight. */
const unanswered = new WeakMap<Kube, Map<bigint, "asking" | "idle">>();

/**
 * Queries the API server on an etcd member's host, and returns "silent" if it does not respond. If the member has had
 * no heartbeat for a minute, only the first call waits for a response. Later calls return "silent" at once and repeat
 * the query in the background, until the member responds or renews a Lease.
 */
export async function queryUnlessDead<T>(
    kube: Kube,
    member: Pick<Member, "id" | "name" | "peerHosts">,
    ask: () => Promise<T | "silent">,
    readHeartbeats: () => Promise<Heartbeats>,
): Promise<T | "silent"> {
    const { id } = member;
    const silent = unanswered.get(kube) ?? new Map<bigint, "asking" | "idle">();
    unanswered.set(kube, silent);
    const hasStopped = async (): Promise<boolean> => heartbeatAge(member, await readHeartbeats()) >= DEAD_AFTER;
    const inBackground = (answer: Promise<T | "silent">): void => {
        silent.set(id, "asking");
        answer.then(
            (result) => (result === "silent" && silent.has(id) ? silent.set(id, "idle") : silent.delete(id)),
            () => silent.delete(id),
        );
    };
    if (silent.has(id) && (await hasStopped())) {
        if (silent.get(id) === "idle") inBackground(ask());
        return "silent";
    }
    silent.delete(id);
    const answer = ask();
    const late = new Error("no response yet");
    try {
        return await before(Deadline.after(FIRST_WAIT), answer, () => late);
    } catch (error) {
        if (error !== late || !(await hasStopped())) return answer;
        inBackground(answer);
        return "silent";
    }
}
