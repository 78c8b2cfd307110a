/** Finds out which cluster the etcd on a node's own host serves (safety.md 2). */
import type { Etcd } from "../../adapters/etcd";
import { connectEtcd, ETCD_SERVER } from "../../adapters/etcd/client";
import type { HostView } from "../../adapters/host";
import { Deadline } from "../../basics/deadline";
import { isFailure, reasonOf, recover } from "../../basics/errors";
import { describeCustomEtcdDir } from "../../decide/host/directories";
import type { UnresponsiveEtcd, TargetEtcd } from "../../decide/plans/plan";
import { isActiveOrActivating } from "../../decide/identity/scenario";
import type { HostFacts } from "../../model/host";
import type { Session } from "./session";

/** A short timeout is enough, because a working etcd responds immediately. */
const TIMEOUT_MS = 3000;

/**
 * Returns undefined only if the host is known to run no etcd. `earlyQuery` is the result of a request that was sent in
 * parallel with the host probe.
 */
export async function probeTargetEtcd(
    session: Session,
    { data, units: { controller } }: HostFacts,
    earlyQuery?: Promise<TargetEtcd | UnresponsiveEtcd>,
): Promise<TargetEtcd | UnresponsiveEtcd | undefined> {
    const { target } = session;
    const hasData = data.etcdDatabase || describeCustomEtcdDir(data) !== undefined;
    // A service that is restarting counts as running, because etcd outlives a killed k0s process.
    if (!hasData || controller === undefined || !isActiveOrActivating(controller)) return undefined;
    const earlyResponse = await earlyQuery;
    if (earlyResponse !== undefined && !("queryFailure" in earlyResponse)) return earlyResponse;
    const deadline = Deadline.after(TIMEOUT_MS);
    const response = await queryTargetEtcd(session);
    if (!("queryFailure" in response)) return response;
    if (await isEtcdPortClosed(target)) return undefined;
    if (deadline.expired) return response;
    // The requests above used a client certificate of the expected cluster, which another cluster's etcd rejects. Retry
    // with the host's own certificates.
    const hostCertResponse = await readEtcdIdentity(() =>
        connectEtcd(target, data.dir, deadline, { timeout: TIMEOUT_MS }),
    );
    return "queryFailure" in hostCertResponse && (await isEtcdPortClosed(target)) ? undefined : hostCertResponse;
}

export function queryTargetEtcd({ cluster, target }: Session): Promise<TargetEtcd | UnresponsiveEtcd> {
    return readEtcdIdentity(() => cluster.etcdAt(target, TIMEOUT_MS));
}

async function readEtcdIdentity(connect: () => Promise<Etcd>): Promise<TargetEtcd | UnresponsiveEtcd> {
    try {
        using etcd = await connect();
        const { clusterId, learner } = await etcd.status();
        const memberList = learner ? undefined : await recover(etcd.members(), "any", () => undefined);
        return { clusterId, memberIds: memberList?.members.map(({ id }) => id) };
    } catch (error) {
        return { queryFailure: reasonOf(error) };
    }
}

/** Only a refused connection proves that etcd is stopped. */
export async function isEtcdPortClosed(target: HostView): Promise<boolean> {
    try {
        (await target.connect(ETCD_SERVER.host, ETCD_SERVER.port, Deadline.after(TIMEOUT_MS))).destroy();
        return false;
    } catch (error) {
        return isFailure(error, "port-closed");
    }
}
