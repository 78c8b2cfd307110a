import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts, UnitFacts } from "../../model/host";
import { addressesOf, shareAddress } from "../../model/addresses";
import { nodeNamed } from "../../model/named";
import { isController, whichCluster } from "./identity";
import { MATRIX, type Scenario } from "../tables/matrix";
import { type Refusal, refuse } from "../plans/refusal";
import { describeNotReady } from "./readiness";
import { runsWorker } from "./role";

export interface ScenarioReport {
    readonly kind: "scenario";
    readonly scenario: Scenario;
    /** mkectl's title for the scenario. */
    readonly title: string;
    /** The observations that led to it, one per line. */
    readonly evidence: readonly string[];
    /** Every start of k0s passes through this state, so recheck for a limited time before acting. */
    readonly isTransientState: boolean;
}

/**
 * Classifies a host as one of MKE's 11 numbered scenarios, by its k0s installation, its CA and its Node (see the titles
 * in `MATRIX`). Any other state is refused.
 */
export function scenarioOf(host: HostFacts, cluster: ClusterFacts, nodeName: string): ScenarioReport | Refusal {
    const node = nodeOf(host, cluster, nodeName);
    const seen = { host, cluster, node, evidence: describe(host, cluster, node, nodeName) };
    if (unitOf(host) === undefined && (host.runLockHeld || host.status.state === "answers")) {
        return refuse("k0s runs, but not as a service", seen.evidence, "unknown-state");
    }
    return isInstalled(host) ? installed(seen) : notInstalled(seen);
}

/** The host belongs to this cluster, but k0s does not respond, or its Node is NotReady or missing. */
export function isDown(scenario: Scenario): boolean {
    return [3, 4, 6, 7].includes(scenario);
}

export function isInstalledHere(scenario: Scenario): boolean {
    return scenario === 2 || isDown(scenario);
}

/** k0s is installed, and part of another cluster. */
export function isOfAnotherCluster(scenario: Scenario): boolean {
    return scenario === 5 || scenario === 8;
}

/** The Node with this name, if it matches the host by machine ID, or by address for a reinstalled machine. */
export function nodeOf(host: HostFacts, { nodes }: ClusterFacts, nodeName: string): NodeObject | undefined {
    const node = nodeNamed(nodes, nodeName);
    return node !== undefined && isNodeOf(host, node) ? node : undefined;
}

export function isNodeOf(
    host: HostFacts,
    { machineId, addresses }: Pick<NodeObject, "machineId" | "addresses">,
): boolean {
    if (machineId !== "" && machineId === host.machineId) return true;
    return shareAddress(addresses, addressesOf(host));
}

/** Requires both the machine ID and an address to match, which excludes a cloned machine. */
export function isExactNodeOf(host: HostFacts, { machineId, addresses }: NodeObject): boolean {
    if (machineId === "" || machineId !== host.machineId) return false;
    return shareAddress(addresses, addressesOf(host));
}

/** The service that runs k0s: k0scontroller if both services are installed. */
export function unitOf({ units }: HostFacts): UnitFacts | undefined {
    return units.controller ?? units.worker;
}

export function isStarting({ active }: UnitFacts): boolean {
    return active === "active" || active === "activating";
}

/**
 * True if the unit is active and the status socket responds for its role. This does not imply membership: an externally removed
 * controller still counts as healthy, while one that has left has an active unit but no status (observed.md 2).
 */
export function isHealthy(host: HostFacts): boolean {
    const { status, units } = host;
    if (status.state !== "answers") return false;
    return (status.role === "controller" ? units.controller : units.worker)?.active === "active";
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
    return host.binary !== undefined || unitOf(host) !== undefined;
}

function notInstalled({ host, cluster, evidence }: ScenarioFacts): ScenarioReport | Refusal {
    switch (whichCluster(host, cluster.helper)) {
        case "this":
            return report(10, evidence);
        case "another":
            return refuse("k0s is not installed, but another cluster's CA is left", evidence, "foreign-cluster");
        case "unreadable":
            return report(9, evidence);
        case "none":
            return report(hasK0sData(host) ? 9 : 1, evidence);
    }
}

function installed(seen: ScenarioFacts): ScenarioReport | Refusal {
    return isHealthy(seen.host) ? healthy(seen) : unhealthy(seen);
}

function healthy({ host, cluster, node, evidence }: ScenarioFacts): ScenarioReport | Refusal {
    const identity = whichCluster(host, cluster.helper);
    if (identity === "another") return report(5, evidence);
    if (identity !== "this") return refuse("k0s runs, but its cluster's CA cannot be read", evidence, "unknown-state");
    if (!hasNode(host)) return report(2, evidence);
    if (node === undefined) return report(4, evidence);
    return report(node.ready ? 2 : 3, evidence);
}

function unhealthy({ host, cluster, node, evidence }: ScenarioFacts): ScenarioReport {
    const unit = unitOf(host);
    const starting = unit !== undefined && isStarting(unit);
    switch (whichCluster(host, cluster.helper)) {
        case "this":
            return report(node === undefined ? 7 : 6, evidence, starting);
        case "another":
            return report(8, evidence, starting);
        case "unreadable":
            return report(9, evidence, starting);
        case "none":
            return unit === undefined && !hasK0sData(host) ? report(0, evidence) : report(9, evidence, starting);
    }
}

/** False for a controller without a kubelet. Such a host counts as registered and Ready if its k0s is healthy. */
function hasNode(host: HostFacts): boolean {
    if (!isController(host)) return true;
    const { status, units } = host;
    if (status.state === "answers") return status.workloads;
    return units.controller !== undefined && runsWorker(units.controller);
}

function report(scenario: Scenario, evidence: readonly string[], isTransientState = false): ScenarioReport {
    return { kind: "scenario", scenario, title: MATRIX[scenario].title, evidence, isTransientState };
}

function describe(host: HostFacts, cluster: ClusterFacts, node: NodeObject | undefined, nodeName: string): string[] {
    const unit = unitOf(host);
    const { status, binary } = host;
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return [
        binary === undefined ? "no k0s binary" : `k0s binary ${binary.path} (${binary.version ?? "version unknown"})`,
        unit === undefined ? "no service" : `service ${service} is ${unit.active} (${unit.sub})`,
        status.state === "answers"
            ? `k0s status reports ${status.role}`
            : `k0s status is unavailable: ${status.reason}`,
        `CA on the host: ${CA_DESCRIPTIONS[whichCluster(host, cluster.helper)]}`,
        hasK0sData(host) ? `k0s data in ${host.data.dir}` : `no k0s data in ${host.data.dir}`,
        node === undefined
            ? `Node ${nodeName} is not registered by this host`
            : node.ready
              ? `Node ${nodeName} is Ready`
              : describeNotReady(node),
    ];
}

const CA_DESCRIPTIONS = {
    this: "this cluster's",
    another: "another cluster's",
    none: "none",
    unreadable: "unreadable",
} as const;
