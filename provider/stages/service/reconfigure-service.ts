/**
 * The steps that apply new settings to an existing node. A reconfiguration rewrites k0s.yaml or the k0s service file
 * and restarts k0s. The node keeps its data and stays in the cluster. If k0s fails to start, the old files are
 * restored.
 */
import { type Classification } from "../../basics/concerns";
import { PORTS } from "../../adapters/k0s/paths";
import { redactUserValues } from "../../adapters/k0s/redact-values";
import { findMemberByAddress } from "../../model/addresses";
import { describeCustomEtcdDir } from "../../decide/host/directories";
import { describeMemberHealth } from "../../decide/plans/plan-common";
import { mayRestart } from "../../decide/rollout/restart";
import { failsWithRunningEtcd } from "../../decide/settings/write-watch";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { ApiError, recover, RefusedError } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { ClusterConnection } from "../../cluster/controller";
import type { RawObject } from "../../model/raw-object";
import { preserveConfig } from "../files/write-configuration";
import type { HostContext, HostOperation, InstallContext } from "../operation";
import { PROBE_TIMEOUT } from "../checks/check-reachability";
import { requireUnchangedMembership } from "../checks/recheck-membership";
import { restartK0s, enableAndStartK0s } from "./install-service";
import { writeOrDeleteFile, type FileContent, type PlannedContent } from "./file-content";
import type { ReconfigurePlan } from "./plan-reconfigure";
import { requireSameVersion, requireStillStartable } from "./require-startable";
import { restoreSavedFiles, withSufficientQuota } from "./restore-point";
import { loggedStage, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS, commandDeadline } from "../timing";
import { reprobe } from "../reprobe";

const RESTART_STAGE = "restarting k0s";

/** The node's etcd member, as read when the operation was planned. Undefined for a worker. */
export function findNodeMember({ clusterFacts, peerAddress }: HostOperation): Member | undefined {
    return findMemberByAddress(clusterFacts.members, peerAddress);
}

/** Writes the changed k0s.yaml, which takes effect at the next start of k0s. */
export const rewriteConfig = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: HostOperation, config: PlannedContent, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        if ((operation.valueChanges?.restoredFields ?? []).length > 0)
            await preserveConfig(operation, config.path, deadline);
        await writeOrDeleteFile(operation, config, deadline);
        return config.path;
    },
);

/** Replaces the ClusterConfig object, which k0s's leader applies at once. Fails if another client has changed it. */
export const rewriteDynamicConfig = loggedStage(
    "updating the ClusterConfig object",
    COMMAND_SECONDS,
    async ({ heldLock, cluster, inputs }: HostOperation, object: RawObject) => {
        await heldLock.assertHeld();
        await recover(cluster.kube.replaceDynamicConfig(object), ["api-rejected"], (error) => {
            // The API server quotes the values that it rejects.
            throw new ApiError({
                stage: error.details.stage,
                what: redactUserValues(error.details.what, inputs),
                concern: "k0s-settings",
            });
        });
    },
);

/**
 * Writes the new flags to the service file (`unit`). The service keeps its token file, environment, drop-ins and
 * enabled state. `k0s install --force` is not used, because it deletes the service file first. A lost connection could
 * then leave the host without a service.
 */
export const rewriteService = loggedStage(
    "updating the service file",
    COMMAND_SECONDS,
    async (operation: HostOperation, { unit }: ReconfigurePlan, deadline: Deadline) => {
        const { target, kind, heldLock } = operation;
        await heldLock.assertHeld();
        if (unit !== undefined) await writeOrDeleteFile(operation, unit, deadline);
        // "reread" makes systemd reload the service file. Do so even if the file is unchanged, because an interrupted
        // run may have written the file without reloading.
        await target.service("reread", kind, deadline);
        return unit === undefined ? nothingToDo("up to date") : unit.path;
    },
);

async function restoreFiles(
    operation: InstallContext,
    settings: readonly FileContent[] | undefined,
    deadline: Deadline,
): Promise<void> {
    const { target, kind, heldLock } = operation;
    await heldLock.assertHeld();
    if (settings !== undefined) await requireSameVersion(operation);
    await restoreSavedFiles(operation, deadline);
    if (settings === undefined) return;
    const size = operation.progress.writeWatch?.point.databaseBytes;
    for (const file of settings)
        await writeOrDeleteFile(operation, await withSufficientQuota(operation, file, size), deadline);
    await target.service("reread", kind, deadline);
    await target.service("restart", kind, deadline);
}

/** A rollback runs even if the Pulumi engine has exited. */
const ROLLBACK = { runsAfterEngineExit: true };

/** Restores the previous files. Restarts k0s unless `settings` is undefined, for a change that restarted nothing. */
export const restorePreviousFiles = loggedStage(
    "restoring the old settings",
    ({ timeouts }) => timeouts.stop,
    restoreFiles,
    ROLLBACK,
);
const restartPreviousBinary = loggedStage(RESTART_STAGE, ({ timeouts }) => timeouts.stop, restoreFiles, ROLLBACK);

/**
 * `restorePreviousFiles` with a restart. If the connection drops, k0s may still run with the new settings, and no new
 * round resumes a rollback. So it is repeated once, if etcd still tolerates that. `peers` are the other members' addresses.
 */
export async function restoreAndRestart(
    host: InstallContext,
    settings: readonly FileContent[],
    peers: readonly string[],
    cluster: ClusterConnection | undefined,
): Promise<void> {
    // The first attempt resets the write watch, which tells whether this controller still votes.
    const beforeRestore = { ...host, progress: { ...host.progress } };
    const restoresFiles = settings.length > 0 || host.progress.writeWatch !== undefined;
    const restore = restoresFiles ? restorePreviousFiles : restartPreviousBinary;
    await recover(restore(host, settings), ["dropped"], async (error) => {
        if (!(await isRollbackQuorumSafe(beforeRestore, peers, cluster))) throw error;
        await restore(host, settings);
    });
}

/**
 * Restarts k0s with the new settings, or enables and starts the service if it is `stopped`. `onBeforeRestart` is called
 * once the checks have passed, so that the caller can distinguish a refused restart from a failed restart.
 */
export const restartWithNewSettings = loggedStage(
    "restarting k0s",
    ({ timeouts }) => timeouts.stop,
    async (
        operation: HostOperation,
        { stopped }: { readonly stopped: boolean },
        onBeforeRestart: () => void,
        deadline: Deadline,
    ) => {
        await requireStillStartable(operation);
        const { interruptsApi } = await requireRestartable(operation);
        if (interruptsApi) operation.log.warn("the Kubernetes API is unavailable until this controller has restarted");
        onBeforeRestart();
        await (stopped ? enableAndStartK0s(operation, deadline) : restartK0s(operation, deadline));
    },
);

/**
 * Call immediately before the restart. For a controller, verifies that the lock is held, that etcd's members are
 * unchanged, and that all other members are healthy. The result states whether the restart interrupts the API.
 */
export async function requireRestartable(operation: HostOperation): Promise<{ readonly interruptsApi: boolean }> {
    if (operation.kind === "worker") return { interruptsApi: false };
    const { members } = await requireUnchangedMembership(operation, RESTART_STAGE);
    const member = members.find(({ id }) => id === findNodeMember(operation)?.id);
    const restartCheck = mayRestart(members, member);
    const refusalError = (what: string, advice: string, about: Classification): RefusedError => {
        const evidence = members.map(describeMemberHealth);
        return new RefusedError({
            stage: RESTART_STAGE,
            host: operation.target.address,
            what,
            evidence,
            advice,
            ...about,
        });
    };
    // Without its database k0s would start a new cluster with the same CA (safety.md 13).
    const { data } = operation.hostFacts;
    if (!data.etcdDatabase) {
        throw refusalError(
            describeCustomEtcdDir(data) ?? "its etcd database is missing",
            "k0s was not restarted: it could join as a new member or start a new cluster. Revert the change to its settings.",
            { topic: "broken-installation" },
        );
    }
    if (!restartCheck.ok) {
        throw refusalError(
            restartCheck.why,
            "k0s was not restarted. Repair the other controllers first, then run `pulumi up` again.",
            { concern: "quorum" },
        );
    }
    return restartCheck;
}

/**
 * Whether etcd can tolerate the second restart that a rollback needs. For example, with members c1, c2 and c3, a
 * running c1 must not restart while c2 is down. `peers` are the addresses of the other members.
 */
export async function isRollbackQuorumSafe(
    host: HostContext,
    peers: readonly string[],
    cluster: ClusterConnection | undefined,
): Promise<boolean> {
    // With one or two members, there is no quorum without this controller, so any restart interrupts etcd anyway.
    if (host.kind === "worker" || peers.length < 2) return true;
    // If k0s does not respond, this controller is already down, and a restart costs nothing. Its etcd may still vote.
    const isVoting = failsWithRunningEtcd(host.progress.writeWatch);
    if (!isVoting && (await reprobe(host)).status.state !== "responding") return true;
    const facts = cluster && (await bestEffort(readCluster(cluster, {}, commandDeadline())));
    if (facts !== undefined)
        return peers.every((peer) => findMemberByAddress(facts.members, peer)?.health === "healthy");
    // No API server can prove a member's health. Only a running etcd listens on this port.
    const probes = peers.map((peer) => host.target.probePort(peer, PORTS.etcdPeer, Deadline.after(PROBE_TIMEOUT)));
    return (await Promise.all(probes)).every((state) => state === "open");
}
