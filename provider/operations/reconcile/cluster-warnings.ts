import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import { bestEffort } from "../../basics/best-effort";
import { clusterHealthOf, findHarm } from "../../decide/settings/cluster-checks";
import { collectReasons, failingChecks } from "../../decide/state/health";
import { type Facts, ownHostOf } from "../../decide/tasks/facts";
import { listDisabledComponents } from "../../model/flags";
import type { NodeHealth } from "../../model/health";
import { findNodeByName } from "../../model/node-lookup";
import { lookUpService, observeCluster } from "../../stages/health/observe-cluster";
import { checkExternalApiAddress } from "./api-servers";
import type { Session } from "./session";

/** The warnings of a refresh and of `inspect` that need probes of their own. */
export async function probeClusterWarnings(session: Session, facts: Facts): Promise<string[]> {
    return (
        await Promise.all([checkExternalApiAddress(session, facts), checkClusterComponents(session, facts)])
    ).flat();
}

/**
 * Reports the cluster's failing checks (safety.md 39). They are warnings and not drift,
 * because no node's update repairs them. Each check runs once for each cluster, on the first node that can run it.
 */
async function checkClusterComponents({ run, cluster, target }: Session, facts: Facts): Promise<string[]> {
    const { nodeName, inputs } = facts;
    const { nodes, helperController } = facts.cluster;
    const claim = (check: string): boolean => {
        const key = `${helperController.clusterId} ${check}`;
        const isFirst = !run.clusterChecks.has(key);
        run.clusterChecks.add(key);
        return isFirst;
    };
    const checkComponents = async (): Promise<NodeHealth> => {
        const observed = await observeCluster(cluster, { nodeNames: [], sources: new Map() });
        const disabled = listDisabledComponents(helperController.args ?? []).map((name) => `Lease/${name}`);
        return findHarm(clusterHealthOf({ ...observed, ...(nodes.length === 0 && { rollouts: [] }) }), disabled);
    };
    const checkLookup = async (): Promise<NodeHealth> =>
        failingChecks(await lookUpService(cluster, await cluster.kube.system.dns(), new Map([[nodeName, target]])));
    const isReadyNode = ownHostOf(facts) !== undefined && findNodeByName(nodes, nodeName)?.ready === true;
    const results = await Promise.all([
        claim("components") ? bestEffort(checkComponents()) : undefined,
        isReadyNode && claim("lookup") ? bestEffort(checkLookup()) : undefined,
    ]);
    return results
        .flatMap((health = {}) => collectReasons(health))
        .map((reason) => redactComponentMessage(reason, inputs));
}
