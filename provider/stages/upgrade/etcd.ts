import type { HostView } from "../../adapters/host";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { readStartupConfig } from "../../cluster/startup-config";
import { type ControllerEtcd, etcdUpgradeProblems } from "../../decide/plans/etcd-upgrade";
import { describeMember } from "../../decide/state/cluster-health";
import type { EtcdStep } from "../../model/etcd-upgrade";
import type { HostOperation } from "../operation";
import { stage, withWarning } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "checking etcd's upgrade";
const HOST_TIMEOUT = 10_000;

interface EtcdUpgrade {
    readonly step: EtcdStep;
    /** Hosts that may be controllers. Those that are not members are ignored. */
    readonly hosts: readonly HostView[];
    /** This is the first controller to be upgraded, so a warning names any etcd member that could not be checked. */
    readonly isFirst: boolean;
}

/** Checks the etcd version that each member reports, and the arguments that it will start with. */
export const checkEtcdUpgrade = stage(
    STAGE,
    CHECK_SECONDS,
    async (operation: HostOperation, { step, hosts, isFirst }: EtcdUpgrade, deadline: Deadline) => {
        const { target, clusterFacts } = operation;
        const distinct = [...new Map(hosts.map((host) => [host.address, host])).values()];
        const found = await Promise.all(
            distinct.map(async (host) => {
                const reading = readEtcd(operation, host, deadline.within(HOST_TIMEOUT));
                if (host === target) return [await reading];
                const other = await optional(reading);
                return other && clusterFacts.members.some(({ id }) => id === other.running?.memberId) ? [other] : [];
            }),
        ).then((lists) => lists.flat());
        const problems = etcdUpgradeProblems(found, step);
        if (problems.length > 0) {
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: problems.join("; "),
                advice: "k0s was not restarted. Fix the cause and run `pulumi up` again. An edited k0s.yaml needs no restart.",
                topic: "upgrade-refused",
            });
        }
        const missed = clusterFacts.members.filter(({ id }) => !found.some(({ running }) => running?.memberId === id));
        if (!isFirst || missed.length === 0) return undefined;
        const names = missed.map(describeMember).join(", ");
        return withWarning(`not listed or not reachable, so checked only before its own upgrade: ${names}`);
    },
);

async function readEtcd({ cluster }: HostOperation, host: HostView, deadline: Deadline): Promise<ControllerEtcd> {
    const { path, config } = await readStartupConfig(host, deadline);
    const etcd = await optional(cluster.etcdAt(host, HOST_TIMEOUT));
    const running = etcd && (await optional(etcd.status()).finally(() => etcd.close()));
    return { address: host.address, running, configPath: path, config };
}
