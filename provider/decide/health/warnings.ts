import { formatMessage } from "../../basics/message";
import { ETCD_NEARLY_FULL_ADVICE, ETCD_FULL_ADVICE } from "../../basics/etcd-space";
import { isEtcdNearlyFull } from "../../model/settings/etcd-quota";
import type { ClusterFacts } from "../../model/cluster";
import type { Drift } from "../../model/drift";
import type { Role } from "../../model/inputs";
import { isSpaceAlarm } from "../etcd/plan-defrag";
import { certificateDrift, certificateWarnings, type HostWithCertificates } from "./certificates";

const MIB = 1024 ** 2;
/** The fraction of its quota from which etcd's database is drift. */
const DRIFT_RATIO = 0.95;

type EtcdFacts = Pick<ClusterFacts, "alarms" | "etcdSpace" | "now">;

/** Conditions that will make operations fail, each with its advice. */
export function certificateAndEtcdWarnings(
    host: HostWithCertificates | undefined,
    { alarms, etcdSpace, now }: EtcdFacts,
): string[] {
    const isFull = alarms.some(isSpaceAlarm);
    return [...certificateWarnings(host ?? {}, now), ...(isFull ? [ETCD_FULL_ADVICE] : spaceWarnings(etcdSpace))];
}

/** Those conditions once an outage is close. They are a controller's reported drift, so that a drift job fails. */
export function certificateAndEtcdDrift(
    role: Role,
    host: HostWithCertificates | undefined,
    { alarms, etcdSpace, now }: EtcdFacts,
): Drift[] {
    if (role === "worker") return [];
    const drift = certificateDrift(host ?? {}, now);
    if (alarms.some(isSpaceAlarm)) return [...drift, { kind: "etcd-full" }];
    return etcdSpace && etcdSpace.size >= etcdSpace.quota * DRIFT_RATIO
        ? [...drift, { kind: "etcd-nearly-full" }]
        : drift;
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
