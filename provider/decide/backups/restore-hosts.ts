/**
 * A restore rebuilds a cluster from a backup on one host, the `target`. Any old controller that kept running would
 * serve a second copy of the cluster. This file therefore finds the old controllers among the target and the `others`,
 * the remaining hosts in the user's hosts file.
 *
 * To "probe" a host is to read its state over SSH. Every host is a `SurveyedNode`. If its probe succeeded, it is also a
 * `ReachableNode`, and its `host` field holds the result. That result includes the marker.
 */
import { haveCommonAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import type { BackupFacts } from "../../model/recovery/restore";
import { isController, ownershipMarkerOf, identifyHostCluster } from "../identity/identity";
import type { ReachableNode, RestoreSituation, SurveyedNode } from "./restore-types";
import { isErasedByReset } from "../join/reuse-host";

/** The ID that a restore writes to the target's marker, so that a rerun can recognise the interrupted restore. */
export function restoreToken({ id }: BackupFacts): string {
    return `restore-${id.slice(0, 32)}`;
}

export function isResumedRestore({ target, backup }: RestoreSituation): boolean {
    return ownershipMarkerOf(target.host)?.token === restoreToken(backup);
}

/**
 * True once a restore on this target has changed a host. If an earlier run was interrupted after it had fenced the
 * target, the only trace may be the target's claim, which names the target itself.
 */
export function hasRestoreBegun(situation: RestoreSituation): boolean {
    const { host, addresses, knownControllers } = situation.target;
    const wasFenced = !host.data.etcdDatabase && haveCommonAddress(addresses, knownControllers);
    return situation.hasChangedHosts || isResumedRestore(situation) || wasFenced;
}

/**
 * Returns one list of addresses for each controller that could not be probed. Controllers are known from the hosts
 * file, from the backup's etcd members, and from the probed hosts.
 */
export function lostControllers({
    backup,
    target,
    others,
}: Pick<RestoreSituation, "backup" | "target" | "others">): (readonly string[])[] {
    const nodes = [target, ...others];
    const controllerAddresses = new Set([
        ...backup.members.map(({ address }) => address),
        ...nodes.flatMap(({ knownControllers }) => knownControllers),
    ]);
    const isKnownController = ({ inputs, addresses }: SurveyedNode): boolean =>
        inputs.role !== "worker" || haveCommonAddress(addresses, [...controllerAddresses]);
    const listedAddresses = nodes.flatMap(({ addresses }) => addresses);
    return [
        // Controllers that are in the hosts file, but whose probe failed.
        ...others.filter((node) => !isProbed(node) && isKnownController(node)).map(({ addresses }) => addresses),
        // Controllers that are missing from the hosts file.
        ...[...controllerAddresses]
            .filter((address) => !haveCommonAddress([address], listedAddresses))
            .map((address) => [address]),
    ];
}

export function isProbed(node: SurveyedNode): node is ReachableNode {
    return node.host !== undefined;
}

/** True if the host's CA, or else its marker, shows that the host belongs to the backup's cluster. */
export function belongsToBackupCluster(host: HostFacts, backup: BackupFacts): boolean {
    const identity = identifyHostCluster(host, backup);
    // "same-cluster" means that the host has the backup's CA, and "other-cluster" that it has a different CA. If no CA
    // can be read, an interrupted reset may have deleted it. The marker then decides, because a reset deletes the
    // marker last.
    return (
        identity === "same-cluster" ||
        (identity !== "other-cluster" && ownershipMarkerOf(host)?.clusterId === backup.clusterId)
    );
}

/**
 * The probed hosts that may still hold data of the old cluster. Excludes the target if an earlier attempt has already
 * begun the restore there.
 */
export function probedHosts(situation: RestoreSituation): ReachableNode[] {
    return [...(isResumedRestore(situation) ? [] : [situation.target]), ...situation.others.filter(isProbed)];
}

/**
 * The reachable controllers of the old cluster. The restore fences (stops and resets) them, so that they cannot serve a
 * second cluster.
 */
export function survivingControllers(situation: RestoreSituation): ReachableNode[] {
    // A partly reset controller may have lost its service and etcd data. Unless the host has a worker service, its
    // marker or its PKI directory still identifies it as a controller.
    const wasController = (host: HostFacts): boolean =>
        isController(host) ||
        (host.units.worker === undefined && (ownershipMarkerOf(host)?.role === "controller" || host.data.pki));
    return probedHosts(situation).filter(
        ({ host }) => belongsToBackupCluster(host, situation.backup) && wasController(host),
    );
}

/**
 * True if resetting the host would delete this file. A reset empties k0s's directories and removes the files that
 * pulumi-mke created, which the marker lists in `put`.
 */
export function isDeletedByReset(host: HostFacts, path: string): boolean {
    return isErasedByReset(path, host, { dataDir: host.data.dir, kubeletRootDir: host.data.kubeletRoot });
}
