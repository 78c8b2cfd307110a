/**
 * `pulumi-mke defrag`: defragments each etcd member. Holds the control plane's lock (a Lease), unless etcd is too full
 * to store it.
 */
import { adviceToPaste, formatMessage } from "../basics/message";
import { connectEtcd } from "../adapters/etcd/client";
import type { HostView } from "../adapters/host";
import { etcdQuotaOf, isEtcdNearlyFull } from "../model/settings/etcd-quota";
import { readRunningConfig } from "../adapters/kube/local-api-server";
import { Deadline } from "../basics/deadline";
import { ConnectionError, isFailure, LockError, reasonOf } from "../basics/errors";
import { isOutOfSpace, RAISE_QUOTA_ADVICE } from "../basics/etcd-space";
import { type Log, prefixedLog } from "../basics/log";
import type { ClusterConnection } from "../cluster/helper";
import { refuseIfK0sctlLocked } from "../decide/plans/guards";
import { isSpaceAlarm } from "../decide/etcd/plan-defrag";
import { toRefusedError } from "../decide/plans/refusal";
import type { QueryInputs } from "../inputs/query-inputs";
import { CONTROL_PLANE_LEASE, LOCK_NAMESPACE, LOCK_SELECTOR, withLock } from "../lock";
import { describeHeldLocks } from "../lock/read-locks";
import { effectiveArg } from "../model/settings/raw-args";
import { asString, objectAt } from "../model/raw-object";
import { DEFRAG_STAGE, defragmentMembers, type DefragReport, type MemberClient } from "../stages/defragment";
import { type CallerOptions, openHost, withClusterConnection } from "./cluster-connection";

export type { DefragReport };

/** All runs of this command use the same lock owner, so that a new run can take over the lock of a killed run. */
const LOCK_OWNER = "pulumi-mke/cli/defrag/etcd";
const LOCK_WAIT_SECONDS = 120;
/**
 * The Lease cannot be renewed while the connected controller's etcd member is being defragmented. Its duration is
 * therefore set to the time limit for one member plus this margin.
 */
const LEASE_MARGIN_SECONDS = 120;
const CONNECT_SECONDS = 20;

/** Defragments the cluster's etcd members. `timeoutSeconds` is the time limit for each member. */
export function defragCluster(
    inputs: QueryInputs,
    timeoutSeconds: number,
    caller: CallerOptions,
): Promise<DefragReport> {
    const log = prefixedLog(caller.name, caller.onLogLine);
    return withClusterConnection(inputs, { ...caller, modifiesCluster: true }, async (cluster) => {
        const { kube, etcd, helperControllerFacts } = cluster;
        const context = { inputs, caller, cluster, timeoutSeconds, log };
        const defragmentWithoutLock = (): Promise<DefragReport> => {
            log.line("etcd is full and cannot store the lock; continuing without it");
            return connectAndDefragment({
                ...context,
                isFull: true,
                assertMayProceed: () => requireLockNotHeld(cluster),
            });
        };
        if ((await etcd.alarms()).some(isSpaceAlarm)) return defragmentWithoutLock();
        const request = { kube: () => kube, clusterId: helperControllerFacts.clusterId, owner: LOCK_OWNER, log };
        return withLock(
            { ...request, kind: { controlPlane: true }, timeoutSeconds: LOCK_WAIT_SECONDS },
            async (lock) => {
                if ((await etcd.members()).members.length <= 2)
                    log.warn("with fewer than three members, the API pauses meanwhile");
                return connectAndDefragment({
                    ...context,
                    isFull: false,
                    assertMayProceed: () => lock.setLeaseDuration(timeoutSeconds + LEASE_MARGIN_SECONDS),
                });
            },
        ).catch((error: unknown) => {
            // Writing the Lease may itself have exceeded etcd's quota and raised the NOSPACE alarm.
            if (isFailure(error) && isOutOfSpace(error.message)) return defragmentWithoutLock();
            throw error;
        });
    });
}

interface DefragJob {
    readonly inputs: QueryInputs;
    readonly caller: CallerOptions;
    readonly cluster: ClusterConnection;
    readonly timeoutSeconds: number;
    readonly log: Log;
    /** etcd has exceeded its quota. */
    readonly isFull: boolean;
    /** Throws if another operation may hold the control plane's lock. */
    readonly assertMayProceed: () => Promise<void>;
}

async function connectAndDefragment(job: DefragJob): Promise<DefragReport> {
    const { cluster, timeoutSeconds, log, isFull, assertMayProceed } = job;
    const memberClients = await connectMembers(job);
    const report = await defragmentMembers({
        memberClients,
        isFull,
        timeoutSeconds,
        assertMayProceed,
        log,
    }).finally(() => closeAll(memberClients));
    const largestSize = Math.max(...report.members.map(({ after }) => after));
    if (isEtcdNearlyFull({ size: largestSize, quota: etcdQuotaOf(cluster.config) }))
        log.warn(formatMessage({ what: "the data still fills most of etcd's quota", advice: RAISE_QUOTA_ADVICE }));
    return report;
}

/** No operation can take the lock while etcd is full, but one that took it earlier may act until its Lease expires. */
async function requireLockNotHeld({ kube }: ClusterConnection): Promise<void> {
    const leases = await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR);
    const lock = describeHeldLocks(leases, kube.now()).find(({ name }) => name === CONTROL_PLANE_LEASE);
    if (lock === undefined || lock.owner === LOCK_OWNER || lock.renewedAgo > lock.lifetime) return;
    throw new LockError({
        stage: DEFRAG_STAGE,
        what: `${lock.owner} holds the control plane's lock for another ${lock.lifetime - lock.renewedAgo} s`,
        advice: [
            "Run the command again after that.",
            adviceToPaste(
                "Only if that operation is definitely no longer running, release its lock:",
                `kubectl -n ${LOCK_NAMESPACE} delete lease ${CONTROL_PLANE_LEASE}`,
            ),
        ],
        topic: "lock-held",
    });
}

/** etcd listens for clients on loopback only, so each member is reached through its own host. */
async function connectMembers({ inputs, caller, cluster, log }: DefragJob): Promise<[MemberClient, ...MemberClient[]]> {
    const results = await Promise.allSettled(
        inputs.cluster.controllers.map(({ host, connection }) =>
            connectMember(openHost(host, connection, caller.pinnedKeyAt?.(host)), cluster),
        ),
    );
    const memberClients: MemberClient[] = [];
    const failures: unknown[] = [];
    for (const result of results) {
        if (result.status === "rejected") failures.push(result.reason);
        else if (result.value !== undefined) memberClients.push(result.value);
    }
    // An unusable controller is only logged. An unexpected error, or a host that k0sctl has locked, stops the command.
    const fatalError = failures.find((error) => !isFailure(error) || error.concern === "concurrent-change");
    // The controller that `cluster` is connected through (the helper) comes first, because its member has just served a
    // linearizable read.
    const helperClient = memberClients.find(({ id }) => id === cluster.helperControllerFacts.memberId);
    if (fatalError !== undefined || helperClient === undefined) {
        closeAll(memberClients);
        throw fatalError ?? helperFailure(cluster.helperController.address, failures);
    }
    for (const error of failures) log.line(reasonOf(error));
    return [helperClient, ...memberClients.filter((client) => client !== helperClient)];
}

/** The helper's own error among `failures`. It has none if SSH still works but k0s has stopped. */
function helperFailure(host: string, failures: readonly unknown[]): unknown {
    return (
        failures.find((error) => isFailure(error) && error.details.host === host) ??
        new ConnectionError({
            stage: DEFRAG_STAGE,
            host,
            what: "k0s no longer responds",
            advice: "Run the command again.",
        })
    );
}

/** Undefined if the host does not run a member of this cluster. */
async function connectMember(
    host: HostView,
    { helperControllerFacts }: ClusterConnection,
): Promise<MemberClient | undefined> {
    const deadline = Deadline.afterSeconds(CONNECT_SECONDS);
    const facts = await host.probe(
        { dataDir: helperControllerFacts.dataDir, k0sPath: helperControllerFacts.k0sPath },
        deadline,
    );
    const refusal = refuseIfK0sctlLocked(facts);
    if (refusal !== undefined) throw toRefusedError(refusal, host.address);
    if (facts.status.state !== "responding" || facts.status.role !== "controller") return undefined;
    // etcd often has a volume of its own. The probe measures the file system of the directory that it is given.
    const config = await readRunningConfig(host, deadline);
    const customDir = asString(effectiveArg(objectAt(config, "spec", "storage", "etcd"), "data-dir"));
    const etcdDir = customDir?.startsWith("/") === true ? customDir : `${facts.status.dataDir}/etcd`;
    const { diskFreeMiB } = await host.probe({ dataDir: etcdDir, k0sPath: helperControllerFacts.k0sPath }, deadline);
    const etcd = await connectEtcd(host, facts.status.dataDir, deadline);
    const { memberId, clusterId } = await etcd.status().catch((error: unknown) => {
        etcd.close();
        throw error;
    });
    if (clusterId === helperControllerFacts.etcdClusterId) return { id: memberId, etcd, diskFreeMiB };
    etcd.close();
    return undefined;
}

function closeAll(memberClients: readonly MemberClient[]): void {
    for (const { etcd } of memberClients) etcd.close();
}
