/**
 * Plans the CLI command `pulumi-mke restore`, which rebuilds a cluster from a backup on one host, the `target`
 * (safety.md 33). `others` are the remaining hosts. In messages, "the file" is the hosts file that lists them.
 *
 * The danger is that old controllers keep serving a second copy of the cluster. Each old controller must therefore be
 * one of the following:
 * - "surviving": it can be probed over SSH. The restore stops and resets it, which is called "fencing".
 * - "lost": it cannot be probed. The user must confirm with `--gone` that it will not return.
 */
import { adviceText } from "../../basics/errors";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { describeUnsupportedVersion } from "../../model/versions/k0s-version";
import { MKE_RESTORE_WARNING } from "../../model/refusals";
import { isRestoredController } from "../../model/recovery/restore";
import { refuseDirectoryMismatch, refuseUnconfirmedKubeletRoot } from "../host/directories";
import { nodeNameOf, selectPeerAddress } from "../host/names";
import { ownershipMarkerOf, identifyHostCluster } from "../identity/identity";
import { hasK0sState } from "../join/bootstrap";
import { refuseUnsuitableHost } from "../join/future-joins";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { type Refusal, refuse } from "../plans/refusal";
import { predictHostAfterReset } from "../removal/rebuild";
import {
    encryptionKeyWarnings,
    readableSecrets,
    refuseLowDiskSpace,
    refuseMissingEncryptionKeys,
    refuseMissingFiles,
    thresholdWarnings,
} from "./restore-content";
import { hasRestoreBegun, isProbed, isResumedRestore, lostControllers, survivingControllers } from "./restore-hosts";
import {
    refuseIfQuorumExists,
    refuseUnfenceable,
    refuseUnconfirmedLostHosts,
    survivorWarnings,
} from "./restore-quorum";
import type { ReachableNode, RestorePlan, RestoreSituation, SurveyedNode } from "./restore-types";
import { planWorkers, unreachableWorkers, workerWarnings } from "./restore-workers";

export type { ReachableNode, RestorePlan, RestoreSituation, SurveyedNode };

export function planRestore(situation: RestoreSituation): RestorePlan | Refusal {
    const { backup, target, settings } = situation;
    const version = backup.k0sVersion ?? situation.k0sVersion;
    const refusal =
        refuseIncompatibleBackup(situation, version) ??
        refuseWrongDataDir(situation) ??
        refuseForeignCluster(situation) ??
        refuseOccupiedTarget(situation) ??
        refuseIfQuorumExists(situation) ??
        refuseUnfenceable(situation) ??
        refuseUnconfirmedLostHosts(situation) ??
        refuseLockedHosts(situation) ??
        refuseFailedHostChecks(situation, version ?? "") ??
        refuseLowDiskSpace(situation) ??
        refuseMissingFiles(situation) ??
        refuseMissingEncryptionKeys(situation);
    if (refusal !== undefined) return refusal;
    const formerPeers = backup.members.map(({ address }) => address);
    const peer = selectPeerAddress(target.host, target.inputs, formerPeers);
    if (!peer.ok)
        return { ...refuse(peer.reason, []), advice: "List the host in the file, with its `privateAddress`." };

    const workers = planWorkers(situation, version ?? "");
    const lost = findLostHosts(situation);
    const unknownGoneAddresses = findUnknownGoneAddresses(situation, lost);
    const plan: RestorePlan = {
        kind: "restore",
        target,
        progress: detectRestoreProgress(situation),
        version: version ?? "",
        nodeName: nodeNameOf(target.host, target.inputs),
        peerAddress: peer.address,
        settings,
        secrets: readableSecrets(situation),
        controllersToFence: survivingControllers(situation),
        ...workers,
        lostHosts: [...lost, ...unknownGoneAddresses.map((address) => [address])],
        warnings: [
            ...survivorWarnings(situation),
            ...thresholdWarnings(situation, version ?? ""),
            ...encryptionKeyWarnings(situation),
            ...workerWarnings(situation, workers),
            ...unknownGoneAddresses.map(
                (address) =>
                    `--gone ${address} is neither a listed host nor a known controller. Check it: a Node with this address is deleted`,
            ),
        ],
    };
    return refuseUnsafeResets(plan) ?? refuseLostExternalAddress(plan, situation) ?? plan;
}

/** Refuses if k0sctl has locked any of the hosts. */
function refuseLockedHosts({ target, others }: RestoreSituation): Refusal | undefined {
    return [target, ...others].map(({ host }) => refuseIfK0sctlLocked(host)).find((refusal) => refusal !== undefined);
}

/** The addresses of each lost controller, and of each unreachable worker that the user has named with `--gone`. */
function findLostHosts(situation: RestoreSituation): RestorePlan["lostHosts"] {
    const goneWorkers = unreachableWorkers(situation).filter(({ addresses }) =>
        haveCommonAddress(addresses, situation.goneAddresses),
    );
    return [...lostControllers(situation), ...goneWorkers.map(({ addresses }) => addresses)];
}

/** The `--gone` addresses that belong to neither a lost host nor a host in the hosts file. */
function findUnknownGoneAddresses(
    { target, others, goneAddresses }: RestoreSituation,
    lostHosts: RestorePlan["lostHosts"],
): string[] {
    const listedAddresses = [target, ...others].flatMap(({ addresses }) => addresses);
    const knownAddresses = [...lostHosts.flat(), ...listedAddresses];
    return goneAddresses.filter((address) => !haveCommonAddress([address], knownAddresses));
}

/**
 * Refuses if the hosts file specifies the wrong data directory, because the probe would mistake a live controller for a
 * blank host.
 */
function refuseWrongDataDir({ target, others }: RestoreSituation): Refusal | undefined {
    const advice = "Correct or remove `dataDir` and `kubeletRootDir` of these hosts in the file.";
    const evidence = [target, ...others.filter(isProbed)].flatMap(({ inputs: { role, host: address }, host }) =>
        (refuseDirectoryMismatch({ role, host })?.evidence ?? []).map((line) => `${address}: ${line}`),
    );
    if (evidence.length === 0) return undefined;
    return { ...refuse("the directories that k0s uses differ from the file", evidence), advice };
}

/** Refuses if resetting a host would remove files from `kubeletRootDir` that may belong to another application. */
function refuseUnsafeResets({ controllersToFence, resetWorkers }: RestorePlan): Refusal | undefined {
    for (const { inputs, host } of [...controllersToFence, ...resetWorkers]) {
        const refusal = refuseUnconfirmedKubeletRoot(host);
        if (refusal !== undefined) return { ...refusal, what: `${inputs.host}: ${refusal.what}` };
    }
    return undefined;
}

/**
 * Refuses if `spec.api.externalAddress` belongs to a former controller. Ignores a surviving controller's secondary
 * addresses, which may include a virtual IP that moves to the restored controller.
 */
function refuseLostExternalAddress(plan: RestorePlan, { backup }: RestoreSituation): Refusal | undefined {
    const { settings, lostHosts, controllersToFence, target, peerAddress } = plan;
    const { externalHost } = settings;
    const oldControllerAddresses = [
        ...lostHosts.flat(),
        ...controllersToFence.map(({ inputs }) => inputs.host),
        ...backup.members.map(({ address }) => address),
    ];
    if (externalHost === undefined || !haveCommonAddress([externalHost], oldControllerAddresses)) return undefined;
    if (haveCommonAddress([externalHost], target.addresses)) return undefined;
    return {
        ...refuse(
            `spec.api.externalAddress is ${externalHost}, a controller that the restored cluster will not have`,
            [],
        ),
        advice: adviceText([
            `List ${target.inputs.host} in a hosts file with \`k0sConfig.spec.api.externalAddress\` set to a load ` +
                `balancer or to ${peerAddress}, and set the same in the program.`,
            `Or give the host the address ${externalHost}.`,
        ]),
    };
}

/**
 * How far an earlier, interrupted run of this restore got on the target host:
 * - "none": the host has no etcd database from this restore.
 * - "unpacked": the backup's etcd database is on the host.
 * - "serving": the host has also been set up as the restored cluster's controller.
 */
function detectRestoreProgress(situation: RestoreSituation): RestorePlan["progress"] {
    const { target, backup } = situation;
    if (!isResumedRestore(situation) || !target.host.data.etcdDatabase) return "none";
    return isRestoredController(target.host, backup.clusterId) ? "serving" : "unpacked";
}

function refuseIncompatibleBackup(
    { backup, k0sVersion, allowMke = false }: RestoreSituation,
    version: string | undefined,
): Refusal | undefined {
    if (backup.mke && !allowMke)
        return {
            ...refuse("the backup is of an MKE cluster", []),
            advice: adviceText([MKE_RESTORE_WARNING, "To restore this archive, add --allow-mke."]),
        };
    if (version === undefined) {
        const advice = "Specify the version that the backed-up controller ran with --k0s-version.";
        return { ...refuse("the backup does not record its k0s version", []), advice };
    }
    if (k0sVersion !== undefined && k0sVersion !== version)
        return {
            ...refuse(`the backup was taken with k0s ${version}, not ${k0sVersion}`, []),
            advice: "Omit --k0s-version.",
        };
    const versionProblem = describeUnsupportedVersion(version);
    if (versionProblem === undefined) return undefined;
    return { ...refuse(versionProblem, []), advice: MANUAL_RESTORE_ADVICE };
}

const MANUAL_RESTORE_ADVICE =
    "Use a later backup, or decrypt this one and restore it by hand with that version's `k0s restore`.";

/** Refuses if the `cluster` input or a host's CA identifies a different cluster than the backup's. */
function refuseForeignCluster({ backup, target, others }: RestoreSituation): Refusal | undefined {
    const { id = backup.clusterId, caFingerprint = backup.caFingerprint } = target.inputs.cluster;
    const evidence: string[] = [];
    if (id !== backup.clusterId || caFingerprint !== backup.caFingerprint)
        evidence.push(`the file or stack is for cluster ${id}, with CA ${caFingerprint}`);
    for (const { host, inputs } of [target, ...others.filter(isProbed)]) {
        if (identifyHostCluster(host, backup) === "other-cluster")
            evidence.push(`${inputs.host} has the CA of another cluster`);
    }
    if (evidence.length === 0) return undefined;
    return {
        ...refuse(`the backup is of cluster ${backup.clusterId}, which does not match the hosts`, evidence),
        advice: "Use a backup of this cluster, or remove the other cluster's hosts from the file.",
    };
}

/** The target must be blank, be a surviving controller, or hold an interrupted run of this restore. */
function refuseOccupiedTarget(situation: RestoreSituation): Refusal | undefined {
    const { target } = situation;
    const isOccupied = hasK0sState(target.host) || ownershipMarkerOf(target.host) !== undefined;
    if (!isOccupied || isResumedRestore(situation) || survivingControllers(situation).includes(target))
        return undefined;
    const advice = "Restore on a blank machine, or on a surviving controller.";
    return { ...refuse(`${target.inputs.host} has k0s, but is not a controller of this cluster`, []), advice };
}

/**
 * Runs the host checks. The thresholds only warn once the restore has begun, and for a surviving controller: it has run
 * k0s until now, and a stack's `preflight` cannot be changed without quorum.
 */
function refuseFailedHostChecks(situation: RestoreSituation, version: string): Refusal | undefined {
    const { target, flags, settings } = situation;
    if (isResumedRestore(situation)) return undefined;
    const inputs = { ...target.inputs, installFlags: [...flags, ...target.inputs.installFlags] };
    if (!survivingControllers(situation).includes(target) && !hasRestoreBegun(situation))
        return refuseUnsuitableHost({ host: target.host, inputs }, version, settings.config);
    const preflight = { ...inputs.preflight, ...NO_THRESHOLDS };
    const node = { host: predictHostAfterReset(target.host), inputs: { ...inputs, preflight } };
    return refuseUnsuitableHost(node, version, settings.config);
}

const NO_THRESHOLDS = { os: false, cgroupV2: false, minCpus: false, minMemoryMiB: false, minDiskMiB: false } as const;

/** All addresses of the controllers that the restored cluster no longer has. */
export function formerControllerAddresses({
    controllersToFence,
    lostHosts,
    target,
}: RestorePlan): (readonly string[])[] {
    const targetAddresses = addressesOf(target.host);
    return [...controllersToFence.filter((node) => node !== target).map(({ addresses }) => addresses), ...lostHosts]
        .map((addresses) => addresses.filter((address) => !haveCommonAddress([address], targetAddresses)))
        .filter((addresses) => addresses.length > 0);
}
