import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import { bestEffort } from "../../basics/best-effort";
import { runbookLink } from "../../basics/topics";
import { upgradeWarnings } from "../../decide/plans/guards";
import { withoutRoutineRollout } from "../../decide/settings/agent-rollout";
import { clusterHealthOf, findHarm } from "../../decide/settings/cluster-checks";
import { blameApiServers } from "../../decide/health/api-server";
import { controllerVersions } from "../../decide/upgrade/controller-versions";
import { collectReasons, failingChecks } from "../../decide/health/health";
import { type Facts, ownHostOf } from "../../decide/tasks/facts";
import { listDisabledComponents } from "../../model/machine/flags";
import type { NodeHealth } from "../../model/checks/health";
import { findNodeByName } from "../../model/membership/node-lookup";
import { isFirstInRun } from "../../run/once";
import { lookUpService, observeCluster } from "../../stages/health/observe-cluster";
import { checkExternalApiAddress } from "./api-servers";
import type { Session } from "./session";
import { openMemberHost } from "./member-hosts";
import { listProbedManifests } from "../../stages/manifests/read-manifests";
import { compareStacks } from "../../stages/manifests/stack-warnings";
import { commandDeadline } from "../../stages/timing";

/** The warnings of a refresh and of `inspect` that need probes of their own. `select` receives those that all controllers share. */
export async function probeClusterWarnings(
    session: Session,
    facts: Facts,
    select = (_check: string, warnings: string[]): string[] => warnings,
): Promise<string[]> {
    const [address, components, versions, manifests] = await Promise.all([
        checkExternalApiAddress(session, facts),
        checkClusterComponents(session, facts),
        checkVersions(session, facts),
        bestEffort(checkManifestCopies(session, facts)),
    ]);
    const isWorker = session.inputs.role === "worker";
    return [
        ...(isWorker ? address : select("address", address)),
        ...components,
        ...select("versions", versions),
        ...(manifests ?? []),
    ];
}

/** Runs once for each cluster, on the first controller that has an administrator's manifest. */
async function checkManifestCopies(session: Session, facts: Facts): Promise<string[]> {
    const { run } = session;
    const { cluster: clusterFacts } = facts;
    const { config } = session.cluster;
    const host = ownHostOf(facts);
    const hasManifest = host !== undefined && listProbedManifests(host, config).length > 0;
    if (!hasManifest || !isFirstInRun(run, clusterFacts.helperController.clusterId, "manifests")) return [];
    const hosts = await Promise.all(
        clusterFacts.members.map((member) => openMemberHost(run, { ...session, clusterFacts }, member)),
    );
    return compareStacks(
        hosts.filter((member) => member !== undefined),
        config,
        commandDeadline(),
    );
}

/** Runs once for each cluster, and also on each controller while their versions differ. */
async function checkVersions({ run, cluster: { kube } }: Session, { cluster, inputs }: Facts): Promise<string[]> {
    const isAffected = inputs.role !== "worker" && controllerVersions(cluster).length > 1;
    if (!isFirstInRun(run, cluster.helperController.clusterId, "plans") && !isAffected) return [];
    const warnings = upgradeWarnings(cluster, (await bestEffort(kube.mke.plans())) ?? []);
    return warnings.map((warning) => `${warning}\n${runbookLink("version-mismatch")}`);
}

/**
 * Reports the cluster's failing checks (safety.md 39). They are warnings and not drift,
 * because no node's update repairs them. Each check runs once for each cluster, on the first node that can run it.
 */
async function checkClusterComponents({ run, cluster, target }: Session, facts: Facts): Promise<string[]> {
    const { nodeName, inputs } = facts;
    const { nodes, helperController } = facts.cluster;
    const claim = (check: string): boolean => isFirstInRun(run, helperController.clusterId, check);
    const checkComponents = async (): Promise<NodeHealth> => {
        const observed = withoutRoutineRollout(await observeCluster(cluster, { nodeNames: [], sources: new Map() }));
        const disabled = listDisabledComponents(helperController.args ?? []).map((name) => `Lease/${name}`);
        return findHarm(clusterHealthOf({ ...observed, ...(nodes.length === 0 && { rollouts: [] }) }), disabled);
    };
    const checkLookup = async (): Promise<NodeHealth> =>
        failingChecks(await lookUpService(cluster, await cluster.kube.system.dns(), new Map([[nodeName, target]])));
    const isReadyNode = ownHostOf(facts) !== undefined && findNodeByName(nodes, nodeName)?.ready === true;
    const [components = {}, lookup = {}] = await Promise.all([
        claim("components") ? bestEffort(checkComponents()) : undefined,
        isReadyNode && claim("lookup") ? bestEffort(checkLookup()) : undefined,
    ]);
    const lookupReasons = collectReasons(lookup).map((reason) => blameApiServers(reason, facts.cluster));
    return [...collectReasons(components), ...lookupReasons].map((reason) => redactComponentMessage(reason, inputs));
}
