import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts, UnitFacts } from "../../model/host";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { findNodeByName } from "../../model/membership/node-lookup";
import { isController, identifyHostCluster } from "./identity";
import { MATRIX, type Scenario } from "../tables/matrix";
import { type Refusal, refuse } from "../plans/refusal";
import { describeNotReady } from "../health/readiness";
import { runsWorker } from "./role";
import { compareMachineIds } from "../../model/membership/machine-id";

export interface ScenarioReport {
    readonly kind: "scenario";
    readonly scenario: Scenario;
    /** The scenario's title in mkectl, MKE's command-line tool. */
    readonly title: string;
    /** The observations that led to the scenario, one per line. */
    readonly evidence: readonly string[];
    /** Every start of k0s passes through this state, so recheck for a limited time before acting. */
    readonly isTransientState: boolean;
}

/**
 * Classifies a host as one of the numbered "scenarios" of MKE 4. The scenario determines what a join, repair or removal
 * does with the host. The CA certificate on the host shows which cluster the host belongs to.
 *
 * - 0: the host is clean except for a k0s binary.
 * - 1: the host is clean.
 * - 2, 3, 4: k0s is healthy and belongs to this cluster. The Node is Ready (2), NotReady (3) or missing (4).
 * - 5: k0s is healthy and belongs to another cluster.
 * - 6, 7: k0s is unhealthy and belongs to this cluster. The Node exists (6) or is missing (7).
 * - 8: k0s is unhealthy and belongs to another cluster.
 * - 9: the host has parts of a k0s installation, but no readable CA.
 * - 10: k0s is not installed, but this cluster's CA is left on the host.
 *
 * Any other state is refused.
 */
export function classifyHostScenario(
    host: HostFacts,
    cluster: ClusterFacts,
    nodeName: string,
): ScenarioReport | Refusal {
    const node = findNodeOfHost(host, cluster, nodeName);
    const facts = { host, cluster, node, evidence: collectEvidence(host, cluster, node, nodeName) };
    // k0s is running if a process holds k0s's lock file, or if `k0s status` responds.
    if (k0sUnitOf(host) === undefined && (host.isDaemonLockHeld || host.status.state === "responding")) {
        return refuse("k0s runs, but not as a service", facts.evidence, { topic: "unknown-state" });
    }
    if (!isInstalled(host)) return classifyNotInstalled(facts);
    return isHealthy(host) ? classifyHealthy(facts) : classifyUnhealthy(facts);
}

/** The host belongs to this cluster, but k0s does not respond, or its Node is NotReady or missing. */
export function isNodeDownScenario(scenario: Scenario): boolean {
    return [3, 4, 6, 7].includes(scenario);
}

export function isInstalledInThisCluster(scenario: Scenario): boolean {
    return scenario === 2 || isNodeDownScenario(scenario);
}

/** k0s is installed, and part of another cluster. */
export function isForeignClusterScenario(scenario: Scenario): boolean {
    return scenario === 5 || scenario === 8;
}

/** The Node with this name, if it matches the host by machine ID, or by address for a reinstalled machine. */
export function findNodeOfHost(host: HostFacts, { nodes }: ClusterFacts, nodeName: string): NodeObject | undefined {
    const node = findNodeByName(nodes, nodeName);
    return node !== undefined && isNodeOf(host, node) ? node : undefined;
}

export function isNodeOf(
    host: HostFacts,
    { machineId, addresses }: Pick<NodeObject, "machineId" | "addresses">,
): boolean {
    if (compareMachineIds(machineId, host.machineId) === "same") return true;
    return haveCommonAddress(addresses, addressesOf(host));
}

/** Requires both the machine ID and an address to match, which excludes a cloned machine. */
export function isExactNodeOf(host: HostFacts, { machineId, addresses }: NodeObject): boolean {
    if (compareMachineIds(machineId, host.machineId) !== "same") return false;
    return haveCommonAddress(addresses, addressesOf(host));
}

/**
 * True if the Node's status is not from this host's kubelet. The boot ID decides if only one of the two has a machine
 * ID, or neither.
 */
export function hasEarlierKubelet(host: HostFacts, { machineId, bootId }: NodeObject): boolean {
    const match = compareMachineIds(machineId, host.machineId);
    return match === "unknown" ? bootId !== undefined && bootId !== host.bootId : match === "other";
}

/** The service that runs k0s: k0scontroller if both services are installed. */
export function k0sUnitOf({ units }: HostFacts): UnitFacts | undefined {
    return units.controller ?? units.worker;
}

export function isActiveOrActivating({ activeState }: UnitFacts): boolean {
    return activeState === "active" || activeState === "activating";
}

/**
 * True if the unit is active and `k0s status` reports that unit's role. This does not imply etcd membership: a
 * controller whose member was removed directly in etcd still counts as healthy. A controller that has left through k0s
 * does not, because its status socket stops responding although its unit stays active (observed.md 2).
 */
export function isHealthy(host: HostFacts): boolean {
    const { status, units } = host;
    if (status.state !== "responding") return false;
    return (status.role === "controller" ? units.controller : units.worker)?.activeState === "active";
}

/** Counts only data that k0s has written, not preloaded images or an empty mount point. */
export function hasK0sData({ data }: HostFacts): boolean {
    return data.pki || data.etcdMember || data.etcdDatabase || data.kubeletConf;
}

interface ScenarioFacts {
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly node: NodeObject | undefined;
    readonly evidence: readonly string[];
}

function isInstalled(host: HostFacts): boolean {
    return host.binary !== undefined || k0sUnitOf(host) !== undefined;
}

function classifyNotInstalled({ host, cluster, evidence }: ScenarioFacts): ScenarioReport | Refusal {
    // Compares the host's CA with the CA of `cluster.helperController`, the controller through which the cluster is
    // accessed.
    switch (identifyHostCluster(host, cluster.helperController)) {
        case "same-cluster":
            return createReport(10, evidence);
        case "other-cluster":
            return refuse("k0s is not installed, but another cluster's CA is left", evidence, {
                concern: "unfit-host",
                topic: "foreign-cluster",
            });
        case "unreadable":
            return createReport(9, evidence);
        case "none":
            return createReport(hasK0sData(host) ? 9 : 1, evidence);
    }
}

function classifyHealthy({ host, cluster, node, evidence }: ScenarioFacts): ScenarioReport | Refusal {
    const identity = identifyHostCluster(host, cluster.helperController);
    if (identity === "other-cluster") return createReport(5, evidence);
    if (identity !== "same-cluster")
        return refuse("k0s runs, but its cluster's CA cannot be read", evidence, { topic: "unknown-state" });
    if (!runsKubelet(host)) return createReport(2, evidence);
    if (node === undefined) return createReport(4, evidence);
    return createReport(node.ready ? 2 : 3, evidence);
}

function classifyUnhealthy({ host, cluster, node, evidence }: ScenarioFacts): ScenarioReport {
    const unit = k0sUnitOf(host);
    const isServiceStarted = unit !== undefined && isActiveOrActivating(unit);
    switch (identifyHostCluster(host, cluster.helperController)) {
        case "same-cluster":
            return createReport(node === undefined ? 7 : 6, evidence, isServiceStarted);
        case "other-cluster":
            return createReport(8, evidence, isServiceStarted);
        case "unreadable":
            return createReport(9, evidence, isServiceStarted);
        case "none":
            return unit === undefined && !hasK0sData(host)
                ? createReport(0, evidence)
                : createReport(9, evidence, isServiceStarted);
    }
}

/** False for a controller without a kubelet. Such a host counts as registered and Ready if its k0s is healthy. */
function runsKubelet(host: HostFacts): boolean {
    if (!isController(host)) return true;
    const { status, units } = host;
    if (status.state === "responding") return status.workloads;
    return units.controller !== undefined && runsWorker(units.controller);
}

function createReport(scenario: Scenario, evidence: readonly string[], isTransientState = false): ScenarioReport {
    return { kind: "scenario", scenario, title: MATRIX[scenario].title, evidence, isTransientState };
}

function collectEvidence(
    host: HostFacts,
    cluster: ClusterFacts,
    node: NodeObject | undefined,
    nodeName: string,
): string[] {
    const unit = k0sUnitOf(host);
    const { status, binary } = host;
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return [
        binary === undefined ? "no k0s binary" : `k0s binary ${binary.path} (${binary.version ?? "version unknown"})`,
        unit === undefined ? "no service" : `service ${service} is ${unit.activeState} (${unit.subState})`,
        status.state === "responding"
            ? `k0s status reports ${status.role}`
            : `k0s status is unavailable: ${status.reason}`,
        `CA on the host: ${CA_DESCRIPTIONS[identifyHostCluster(host, cluster.helperController)]}`,
        hasK0sData(host) ? `k0s data in ${host.data.dir}` : `no k0s data in ${host.data.dir}`,
        describeNode(node, nodeName),
    ];
}

function describeNode(node: NodeObject | undefined, nodeName: string): string {
    if (node === undefined) return `Node ${nodeName} is not registered by this host`;
    return node.ready ? `Node ${nodeName} is Ready` : describeNotReady(node);
}

const CA_DESCRIPTIONS = {
    "same-cluster": "this cluster's",
    "other-cluster": "another cluster's",
    none: "none",
    unreadable: "unreadable",
} as const;
