/** Chooses the controllers that receive the backups of one that is erased. */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { DirectoryFacts } from "../../model/drains/volume-moves";
import type { RemovalContext } from "../../model/program/manifest";
import { departingControllers } from "../removal/departing-nodes";

/** Left for etcd and for the next backup, whose failure would stop the run. */
const RESERVE_BYTES = 2 ** 30;

interface Departure {
    readonly clusterFacts: ClusterFacts;
    /** Of the controller that is erased. */
    readonly peerAddress: string;
    readonly owner: string;
    readonly departures: RemovalContext;
}

/** The healthy controllers that outlast the run. If none does, as in a destroy, each hands the backups on when it leaves. */
export function listBackupHeirs({ clusterFacts, peerAddress, owner, departures }: Departure): Member[] {
    const others = clusterFacts.members.filter(
        ({ health, peerHosts }) => health === "healthy" && !haveCommonAddress(peerHosts, [peerAddress]),
    );
    const departingIds = departingControllers(clusterFacts, owner, departures).map(({ memberId }) => memberId);
    const staying = others.filter(({ id }) => !departingIds.includes(memberIdToHex(id)));
    return staying.length > 0 ? staying : others;
}

/** A copy must not make the kubelet evict pods. */
export function hasRoomForBackup(
    { bytes, thresholds }: Pick<DirectoryFacts, "bytes" | "thresholds">,
    size: number,
): boolean {
    const limits = thresholds
        .filter(({ unit }) => unit === "bytes")
        .map(({ amount, isShare }) => (isShare ? amount * bytes.total : amount));
    return size + RESERVE_BYTES + Math.max(0, ...limits) <= bytes.free;
}
