import { AVOID_FULL_ETCD, FREE_ETCD_SPACE } from "../../basics/etcd-space";
import type { ClusterFacts } from "../../model/cluster";
import { isSpaceAlarm } from "../plans/plan-defrag";
import { certificateWarnings, type CertifiedHost } from "./certificates";

/** The fraction of its quota at which etcd's database size causes a warning. */
const SPACE_NOTICE = 0.8;
const MIB = 1024 ** 2;

/** Conditions that will make operations fail. They are not drift, because no update repairs them. */
export function warningsFor(
    host: CertifiedHost | undefined,
    { alarms, etcdSpace, now }: Pick<ClusterFacts, "alarms" | "etcdSpace" | "now">,
): string[] {
    const isFull = alarms.some(isSpaceAlarm);
    return [...certificateWarnings(host ?? {}, now), ...(isFull ? [FREE_ETCD_SPACE] : spaceWarnings(etcdSpace))];
}

export function isNearlyFull({ size, quota }: NonNullable<ClusterFacts["etcdSpace"]>): boolean {
    return size >= quota * SPACE_NOTICE;
}

function spaceWarnings(space: ClusterFacts["etcdSpace"]): string[] {
    if (space === undefined || !isNearlyFull(space)) return [];
    const [size, quota] = [space.size, space.quota].map((bytes) => Math.round(bytes / MIB));
    return [`etcd's database uses ${size} MiB of its ${quota} MiB quota. ${AVOID_FULL_ETCD}`];
}
