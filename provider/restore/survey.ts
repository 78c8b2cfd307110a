/**
 * Inspects the hosts before a backup is restored, so that `planRestore` can decide whether the restore is safe. In
 * particular, the old control plane must not keep running alongside the restored one. Changes nothing.
 */
import { posix } from "node:path";
import type { Archive } from "../adapters/backup/archive";
import type { Etcd } from "../adapters/etcd";
import { connectEtcd } from "../adapters/etcd/client";
import type { HostView } from "../adapters/host";
import { machineIdentityOf } from "../adapters/host/machine-guard";
import { apiPortOf } from "../adapters/k0s/api-address";
import { PORTS } from "../adapters/k0s/paths";
import { ConnectionError, isFailure, reasonOf, UNOBSERVED } from "../basics/errors";
import { bestEffort } from "../basics/best-effort";
import { Queue } from "../basics/queue";
import { hostOf } from "../cluster/cluster-view";
import type { HostOpener } from "../cluster/shared-controller";
import { withHostPaths } from "../decide/host/layout";
import { isProbed, lostControllers } from "../decide/backups/restore-hosts";
import type { RestoreSituation, SurveyedNode } from "../decide/backups/restore-types";
import { addressesOf } from "../model/addresses";
import type { HostFacts } from "../model/host";
import { RESTORE_CLAIMS_DIRECTORY } from "../model/recovery/restore";
import { isEtcdPortClosed } from "../operations/reconcile/probe-etcd";
import { shortTimeoutSeconds, probeTarget } from "../operations/reconcile/target";
import { commandDeadline } from "../stages/timing";
import type { ResolvedHost, RestoreHosts } from "./hosts";
import { mayBeSameHost } from "../decide/identity/identity";

const PARALLEL_HOSTS = 64;
/** How long to wait for a quorum read. Exceeds both a leader election and etcd's own request timeout. */
const QUORUM_TIMEOUT_MS = 10_000;

export type Survey = Pick<RestoreSituation, "backup" | "target" | "others" | "listeningAddresses" | "requiredFiles">;

/**
 * Inspects the target, which is the host that receives the backup, and the other hosts of the hosts file. Only the
 * target must be reachable over SSH. `requiredFiles` lists paths to look for on the target.
 */
export async function surveyHosts(
    hosts: RestoreHosts,
    archive: Archive,
    requiredFiles: readonly string[],
    openHost: HostOpener,
): Promise<Survey> {
    const backup = archive.facts;
    const queue = new Queue(PARALLEL_HOSTS);
    const queueSurvey = (listed: ResolvedHost): Promise<SurveyedNode> =>
        queue.run(() => surveyHost(listed, backup.clusterId, openHost));
    const [target, listed] = await Promise.all([queueSurvey(hosts.target), Promise.all(hosts.others.map(queueSurvey))]);
    if (!isProbed(target)) {
        const advice = "Check --on, and the host's credentials in the file.";
        throw new ConnectionError({
            stage: "probing the host",
            host: target.inputs.host,
            what: target.probeFailure ?? "",
            advice,
        });
    }
    // Exclude the target, which the hosts file may list under another address.
    const others = listed.filter(({ host }) => host === undefined || !mayBeSameHost(host, target.host));
    const targetView = openHost(target.inputs.host, target.inputs.connection);
    const probeControllerPorts = async (address: string): Promise<string[]> => {
        const ports = [PORTS.etcdPeer, apiPortOf(archive.config)];
        const results = await Promise.all(ports.map((port) => targetView.probePort(address, port, commandDeadline())));
        return results.includes("open") ? [address] : [];
    };
    // Controllers that are unreachable over SSH may still be running, so test their ports from the target.
    const listening = await Promise.all(lostControllers({ backup, target, others }).flat().map(probeControllerPorts));
    const required = await Promise.all(
        requiredFiles.map(async (path) => ({ path, exists: await targetView.exists(path, commandDeadline()) })),
    );
    return { backup, target, others, listeningAddresses: listening.flat(), requiredFiles: required };
}

/**
 * Reads a host's facts ("probes" it), the state of its etcd, and the controller addresses that the host knows. For an
 * unreachable host, the result has `host: undefined`, and `isProbed` returns false.
 */
async function surveyHost(
    { inputs, addresses, directories }: ResolvedHost,
    clusterId: string,
    openHost: HostOpener,
): Promise<SurveyedNode> {
    // Do not pin the SSH host key from the state: a lost machine may have been reinstalled at the same address.
    const hostView = openHost(inputs.host, inputs.connection);
    let host: HostFacts;
    try {
        host = await probeTarget(hostView, { inputs, state: { directories } }, shortTimeoutSeconds(inputs));
    } catch (error) {
        if (!isFailure(error, UNOBSERVED)) throw error;
        return {
            inputs,
            addresses,
            host: undefined,
            probeFailure: reasonOf(error),
            etcd: { unknown: "the host is unreachable" },
            knownControllers: [],
        };
    }
    // A restore leaves a "claim" on every surviving host: an empty file named after the address of its target. The
    // claims thus reveal controllers that earlier restores may have started.
    const [claims, { members, ...etcd }] = await Promise.all([
        hostView
            .bindToMachine(machineIdentityOf(host))
            .assets.listFiles(`${RESTORE_CLAIMS_DIRECTORY}/${clusterId}`, commandDeadline()),
        queryEtcdState(hostView, host),
    ]);
    return {
        inputs: withHostPaths(inputs, host),
        addresses: [...new Set([...addresses, ...addressesOf(host)])],
        host,
        ...etcd,
        knownControllers: [
            ...members,
            ...claims.map((path) => posix.basename(path)).filter((name) => !name.startsWith(".")),
        ],
    };
}

/**
 * Asks the host's etcd for its members and whether it has quorum, using the certificates in the probed data directory.
 */
async function queryEtcdState(
    hostView: HostView,
    { data }: HostFacts,
): Promise<Pick<SurveyedNode, "etcd" | "revision"> & { members: string[] }> {
    let members: string[] = [];
    if (!data.pki) return { etcd: { unknown: `${data.dir}/pki is missing` }, members };
    let client: Etcd | undefined;
    try {
        client = await connectEtcd(hostView, data.dir, commandDeadline(), { timeout: QUORUM_TIMEOUT_MS });
        const memberList = await client.members({ linearizable: false });
        members = memberList.members.flatMap(({ peerUrls }) => peerUrls.map(hostOf));
        // By default the read is linearizable, so it succeeds only with quorum.
        if ((await bestEffort(client.members())) !== undefined) return { etcd: "quorum", members };
        const { leaderId, revision } = await client.status();
        return {
            etcd: leaderId === undefined ? "no-quorum" : { unknown: "it has a leader, but serves no reads" },
            revision,
            members,
        };
    } catch (error) {
        if (!isFailure(error)) throw error;
        return { etcd: (await isEtcdPortClosed(hostView)) ? "no-quorum" : { unknown: reasonOf(error) }, members };
    } finally {
        client?.close();
    }
}
