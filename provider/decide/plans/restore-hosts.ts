/** Classifies the hosts of a restore by their relation to the backup's cluster. */
import { haveCommonAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import type { BackupFacts } from "../../model/restore";
import { isController, markerOf, identifyHostCluster } from "../state/identity";
import type { ProbedNode, RestoreSituation, SurveyedNode } from "./restore-types";

/**
 * The token that a restore writes to the target host's ownership marker file, by which a rerun recognises its own work.
 */
export function restoreToken({ id }: BackupFacts): string {
    return `restore-${id.slice(0, 32)}`;
}

export function isResumedRestore({ target, backup }: RestoreSituation): boolean {
    return markerOf(target.host)?.token === restoreToken(backup);
}

/**
 * The addresses of each controller that cannot be probed, whether it is listed in the hosts file, in the backup or by a
 * surviving controller.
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
    const isMember = ({ inputs, addresses }: SurveyedNode): boolean =>
        inputs.role !== "worker" || haveCommonAddress(addresses, [...controllerAddresses]);
    const listedAddresses = nodes.flatMap(({ addresses }) => addresses);
    return [
        ...others.filter((node) => !isProbed(node) && isMember(node)).map(({ addresses }) => addresses),
        ...[...controllerAddresses]
            .filter((address) => !haveCommonAddress([address], listedAddresses))
            .map((address) => [address]),
    ];
}

export function isProbed(node: SurveyedNode): node is ProbedNode {
    return node.host !== undefined;
}

/**
 * True if the host belongs to the backup's cluster. An interrupted reset may have deleted the CA, so the marker file,
 * which is deleted last, also counts.
 */
export function belongsToBackupCluster(host: HostFacts, backup: BackupFacts): boolean {
    const identity = identifyHostCluster(host, backup);
    return identity === "this" || (identity !== "another" && markerOf(host)?.clusterId === backup.clusterId);
}

/** The hosts that were probed. Excludes the restore's target if an earlier attempt has already begun to restore it. */
export function probedHosts(situation: RestoreSituation): ProbedNode[] {
    return [...(isResumedRestore(situation) ? [] : [situation.target]), ...situation.others.filter(isProbed)];
}

/**
 * The reachable controllers of the old cluster. The restore fences (stops and resets) them, so that they cannot serve a
 * second cluster.
 */
export function survivingControllers(situation: RestoreSituation): ProbedNode[] {
    const wasController = (host: HostFacts): boolean =>
        isController(host) ||
        (host.units.worker === undefined && (markerOf(host)?.role === "controller" || host.data.pki));
    return probedHosts(situation).filter(
        ({ host }) => belongsToBackupCluster(host, situation.backup) && wasController(host),
    );
}

/**
 * True if resetting the host would delete this file. A reset empties the data directory and removes the files that
 * pulumi-mke created, which the marker lists in `put`.
 */
export function isDeletedByFencing(host: HostFacts, path: string): boolean {
    return path.startsWith(`${host.data.dir}/`) || markerOf(host)?.put?.files.includes(path) === true;
}
