import { bestEffort } from "../../basics/best-effort";
import { reasonOf } from "../../basics/errors";
import { shortList } from "../../basics/text";
import type { ClusterConnection } from "../../cluster/controller";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { readStartupConfig } from "../../cluster/startup-config";
import { mayStayForRoute } from "../../decide/api-access/api-routes";
import {
    daemonSetsWithAddress,
    findCorrectedSettings,
    pinnedAddressWarning,
    settingsWithAddress,
} from "../../decide/api-access/pinned-address";
import { isK0sLeader } from "../../decide/dead-nodes/controller-lease";
import { LEADER_LEASE } from "../../decide/settings/cluster-checks";
import { matchesTerms } from "../../decide/workloads/volumes";
import type { Member } from "../../model/cluster";
import { usesDynamicConfig } from "../../model/machine/flags";
import type { HostContext, HostOperation, Operation } from "../operation";
import { commandDeadline } from "../timing";
import { type LostRoute, openStayingControllers, requireRoute, type RouteCheck } from "./api-routes";

const REPOINT_ADVICE =
    "Point it at a load balancer or at a controller that stays, in `k0sConfig` if its chart is there, and run `pulumi up` again.";
const ORDER_ADVICE =
    "The corrected `k0sConfig` applies once no old controller can lead, so remove the others first: raise `--parallel`, or `--target` them.";

/**
 * Returns a warning if the k0s configuration or a system DaemonSet hard-codes the address of a controller that is about
 * to be removed.
 */
export async function findPinnedAddressWarning(
    { config, kube }: Pick<ClusterConnection, "config" | "kube">,
    host: string,
    peerAddress: string,
): Promise<string | undefined> {
    const addresses = [host, peerAddress];
    let unchecked: string | undefined;
    const onFailure = (error: unknown): void => {
        unchecked = `could not check whether the cluster's settings hard-code ${host}: ${reasonOf(error)}`;
    };
    const [dynamicConfig, daemonSets = []] = await Promise.all([
        bestEffort(kube.dynamicConfig(), onFailure),
        bestEffort(kube.system.daemonSets(), onFailure),
    ]);
    const warning = pinnedAddressWarning(host, [
        ...settingsWithAddress(addresses, dynamicConfig ?? config),
        ...daemonSetsWithAddress(addresses, daemonSets),
    ]);
    return warning ?? unchecked;
}

export async function warnOfPinnedAddress({ cluster, inputs, peerAddress, log }: Operation): Promise<void> {
    const warning = await findPinnedAddressWarning(cluster, inputs.host, peerAddress);
    if (warning !== undefined) log.warn(warning);
}

/** Keeps a healthy controller that a DaemonSet uses as its API server (safety.md 20). Any other use only warns. */
export async function checkPinnedAddress(
    operation: RouteCheck,
    member: Member,
    host: HostOperation | undefined,
): Promise<void> {
    const { cluster, clusterFacts, handover, inputs, log, peerAddress } = operation;
    if (!mayStayForRoute(inputs, member, handover)) return warnOfPinnedAddress(operation);
    let lateCorrection: string | undefined;
    const opened = new Map<bigint, HostContext | undefined>();
    const hasWarned = await requireRoute(operation, async (): Promise<LostRoute | undefined> => {
        const live = (await cluster.kube.system.daemonSets()).filter(({ nodeSelectorTerms }) =>
            clusterFacts.nodes.some((node) => matchesTerms(node, nodeSelectorTerms)),
        );
        const users = daemonSetsWithAddress([inputs.host, peerAddress], live);
        if (users.length === 0) return undefined;
        const what = `the address of ${inputs.host} is the only API endpoint of ${shortList(users)}`;
        const staying = host && (await openStayingControllers(operation, member, opened));
        if (!host || !staying || !(await isCorrectedOn(staying, host))) return { what, advice: REPOINT_ADVICE };
        if (clusterFacts.members.length > staying.length + 1) return { what, advice: ORDER_ADVICE };
        const lease = await cluster.kube.lease(NODE_LEASE_NAMESPACE, LEADER_LEASE);
        // A controller that stays has already applied its configuration, so that is not where the address comes from.
        if (!isK0sLeader(host.hostFacts, lease?.holder)) return { what, advice: REPOINT_ADVICE };
        lateCorrection = `${what}, which loses the API until the next k0s leader has applied the corrected \`k0sConfig\``;
        return undefined;
    });
    if (lateCorrection !== undefined) log.warn(lateCorrection);
    else if (!hasWarned) await warnOfPinnedAddress(operation);
}

/** True if the leaving controller's k0s.yaml has its address in a setting that all the others have corrected. */
async function isCorrectedOn(staying: readonly HostContext[], leaving: HostOperation): Promise<boolean> {
    if (usesDynamicConfig(leaving.cluster.helperControllerFacts.args ?? [])) return false;
    const [own, ...others] = await Promise.all(
        [leaving, ...staying].map(({ target }) => readStartupConfig(target, commandDeadline())),
    );
    const addresses = [leaving.inputs.host, leaving.peerAddress];
    return others.every(({ config }) => findCorrectedSettings(addresses, own?.config, config).length > 0);
}
