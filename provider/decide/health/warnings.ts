import { formatMessage } from "../../basics/message";
import { ETCD_NEARLY_FULL_ADVICE, ETCD_FULL_ADVICE } from "../../basics/etcd-space";
import { isEtcdNearlyFull } from "../../model/settings/etcd-quota";
import type { ClusterFacts } from "../../model/cluster";
import { isSpaceAlarm } from "../etcd/plan-defrag";
import { certificateWarnings, type HostWithCertificates } from "./certificates";

const MIB = 1024 ** 2;

/** Conditions that will make operations fail. They are not drift, because no update repairs them. */
export function certificateAndEtcdWarnings(
    host: HostWithCertificates | undefined,
    { alarms, etcdSpace, now }: Pick<ClusterFacts, "alarms" | "etcdSpace" | "now">,
): string[] {
    const isFull = alarms.some(isSpaceAlarm);
    return [...certificateWarnings(host ?? {}, now), ...(isFull ? [ETCD_FULL_ADVICE] : spaceWarnings(etcdSpace))];
}

function spaceWarnings(space: ClusterFacts["etcdSpace"]): string[] {
    if (space === undefined || !isEtcdNearlyFull(space)) return [];
    const [size, quota] = [space.size, space.quota].map((bytes) => Math.round(bytes / MIB));
    return [
        formatMessage({
            what: `etcd's database uses ${size} MiB of its ${quota} MiB quota`,
            advice: ETCD_NEARLY_FULL_ADVICE,
        }),
    ];
}
