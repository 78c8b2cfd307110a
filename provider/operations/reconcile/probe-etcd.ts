/** Finds out which cluster the etcd on a node's own host serves (safety.md 2). */
import type { Etcd } from "../../adapters/etcd";
import { connectEtcd, ETCD_SERVER } from "../../adapters/etcd/client";
import type { HostView } from "../../adapters/host";
import { Deadline } from "../../basics/deadline";
import { ConnectionError, reasonOf } from "../../basics/errors";
import { etcdElsewhere } from "../../decide/host/directories";
import type { UnresponsiveEtcd, TargetEtcd } from "../../decide/plans/plan";
import { isStarting } from "../../decide/state/scenario";
import type { HostFacts } from "../../model/host";
import type { Session } from "./session";

/** A short timeout is enough, because a working etcd responds immediately. */
const TIMEOUT = 3000;

/**
 * Returns undefined only if the host is known to run no etcd. `early` is the result of a request that was sent in
 * parallel with the host probe.
 */
export async function targetEtcdOf(
    session: Session,
    { data, units: { controller } }: HostFacts,
    early?: Promise<TargetEtcd | UnresponsiveEtcd>,
): Promise<TargetEtcd | UnresponsiveEtcd | undefined> {
    const { target } = session;
    const hasData = data.etcdDatabase || etcdElsewhere(data) !== undefined;
    // A service that is restarting counts as running, because etcd outlives a killed k0s process.
    if (!hasData || controller === undefined || !isStarting(controller)) return undefined;
    const first = await early;
    if (first !== undefined && !("queryFailure" in first)) return first;
    const deadline = Deadline.after(TIMEOUT);
    const answer = await askTargetEtcd(session);
    if (!("queryFailure" in answer)) return answer;
    if (await isPortClosed(target)) return undefined;
    if (deadline.expired) return answer;
    // The requests above used a client certificate of the expected cluster, which another cluster's etcd rejects. Retry
    // with the host's own certificates.
    const own = await servedBy(() => connectEtcd(target, data.dir, deadline, { timeout: TIMEOUT }));
    return "queryFailure" in own && (await isPortClosed(target)) ? undefined : own;
}

export function askTargetEtcd({ cluster, target }: Session): Promise<TargetEtcd | UnresponsiveEtcd> {
    return servedBy(() => cluster.etcdAt(target, TIMEOUT));
}

async function servedBy(connect: () => Promise<Etcd>): Promise<TargetEtcd | UnresponsiveEtcd> {
    let etcd: Etcd | undefined;
    try {
        etcd = await connect();
        const { clusterId, learner } = await etcd.status();
        const listed = learner ? undefined : await etcd.members().catch(() => undefined);
        return { clusterId, memberIds: listed?.members.map(({ id }) => id) };
    } catch (error) {
        return { queryFailure: reasonOf(error) };
    } finally {
        etcd?.close();
    }
}

/** Only a refused connection proves that etcd is stopped. */
export async function isPortClosed(target: HostView): Promise<boolean> {
    try {
        (await target.connect(ETCD_SERVER.host, ETCD_SERVER.port, Deadline.after(TIMEOUT))).destroy();
        return false;
    } catch (error) {
        return error instanceof ConnectionError && error.refused;
    }
}
