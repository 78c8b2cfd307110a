import { isDeepStrictEqual } from "node:util";
import { formatProblems } from "../../basics/message";
import type { HostView } from "../../adapters/host";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { bestEffort } from "../../basics/best-effort";
import { readStartupConfig } from "../../cluster/startup-config";
import { type ControllerEtcd, etcdUpgradeProblems } from "../../decide/upgrade/etcd-upgrade";
import { describeMember } from "../../decide/health/cluster-health";
import type { EtcdUpgradeStep } from "../../model/versions/etcd-upgrade";
import type { StoredNodeSettings } from "../../model/host";
import { objectAt } from "../../model/raw-object";
import { componentArgs } from "../../model/settings/raw-args";
import type { HostOperation } from "../operation";
import { planReconfigure } from "../service/plan-reconfigure";
import { stage, withWarning } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "checking etcd's upgrade";
const HOST_TIMEOUT = 10_000;

interface EtcdUpgrade {
    /** What the new etcd requires: a minimum running version, and the absence of flags that it no longer accepts. */
    readonly step: EtcdUpgradeStep;
    /**
     * The hosts that may run etcd. Except for the operation's own host (`target`), a host is skipped if it cannot be
     * read or is not an etcd member of this cluster.
     */
    readonly hosts: readonly HostView[];
    /**
     * True if no controller runs the new k0s version yet. Only the first controller to be upgraded warns about etcd
     * members that could not be checked.
     */
    readonly isFirst: boolean;
    /** Set if the same update changes this controller's settings. */
    readonly previousSettings?: StoredNodeSettings | undefined;
}

/**
 * Runs before a k0s upgrade that brings a new minor version of etcd. Refuses if a member's etcd is too old to upgrade
 * from, or if its k0s.yaml has a flag that the new etcd rejects. k0s checks neither.
 */
export const checkEtcdUpgrade = stage(
    STAGE,
    CHECK_SECONDS,
    async (operation: HostOperation, { step, hosts, isFirst, previousSettings }: EtcdUpgrade, deadline: Deadline) => {
        const { target, clusterFacts } = operation;
        const uniqueHosts = [...new Map(hosts.map((host) => [host.address, host])).values()];
        const readings = await Promise.all(uniqueHosts.map((host) => readEtcdStateOrSkip(operation, host, deadline)));
        const plan = previousSettings && (await planReconfigure(operation, previousSettings, deadline));
        const etcdStates = readings
            .filter((state) => state !== undefined)
            .map((state) => withEdit(state, plan?.parsedConfig));
        const problems = etcdUpgradeProblems(etcdStates, step);
        if (problems.length > 0) {
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: formatProblems(problems),
                advice: "k0s was not restarted. Fix the cause and run `pulumi up` again. An edited k0s.yaml needs no restart.",
                concern: "upgrade-refused",
            });
        }
        const uncheckedMembers = clusterFacts.members.filter(
            ({ id }) => !etcdStates.some(({ running }) => running?.memberId === id),
        );
        if (!isFirst || uncheckedMembers.length === 0) return undefined;
        const names = uncheckedMembers.map(describeMember).join(", ");
        return withWarning(`not listed or not reachable, so checked only before its own upgrade: ${names}`);
    },
);

/** A controller with the same arguments presumably gets the same edit. It is checked again before its own upgrade. */
function withEdit(
    state: ControllerEtcd,
    edit: Readonly<Record<"before" | "after", unknown>> | undefined,
): ControllerEtcd {
    const argumentsOf = (config: unknown): unknown => componentArgs(objectAt(config, "spec", "storage", "etcd"));
    return edit && isDeepStrictEqual(argumentsOf(state.config), argumentsOf(edit.before))
        ? { ...state, config: edit.after }
        : state;
}

/** Returns undefined for a host that cannot be read or is not a member. The operation's own host is never skipped. */
async function readEtcdStateOrSkip(
    operation: HostOperation,
    host: HostView,
    deadline: Deadline,
): Promise<ControllerEtcd | undefined> {
    const { target, clusterFacts } = operation;
    const pendingRead = readEtcdState(operation, host, deadline.within(HOST_TIMEOUT));
    if (host === target) return pendingRead;
    const peerState = await bestEffort(pendingRead);
    if (peerState === undefined) return undefined;
    const isMember = clusterFacts.members.some(({ id }) => id === peerState.running?.memberId);
    return isMember ? peerState : undefined;
}

async function readEtcdState({ cluster }: HostOperation, host: HostView, deadline: Deadline): Promise<ControllerEtcd> {
    const { path, config } = await readStartupConfig(host, deadline);
    const etcd = await bestEffort(cluster.etcdAt(host, HOST_TIMEOUT));
    const running = etcd && (await bestEffort(etcd.status()).finally(() => etcd.close()));
    return { address: host.address, running, configPath: path, config };
}
