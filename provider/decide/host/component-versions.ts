/**
 * Detects version skew and running upgrades, during which nodes must not be added or removed. Three other tools may be
 * upgrading the cluster: k0s autopilot, system-upgrade-controller and MKE.
 */
import type { MkeConfigObject, NodePlanObject, AutopilotPlanObject } from "../../model/mke";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { nodeKindOf, type NodeInputs, type NodeKind } from "../../model/inputs";
import { versionProblems } from "../health/cluster-health";
import { isOlder, parseVersion, describeUnsupportedVersion } from "../../model/versions/k0s-version";
import type { UpgradePathInputs } from "../../model/versions/upgrade";
import { upgradeProblem } from "../upgrade/plan-upgrade";
import { joinTarget, learnerMayStall } from "../upgrade/upgrade-by-join";
import { oldestControllerVersion } from "../upgrade/controller-versions";
import { hasControllerKubelet } from "../../model/membership/node-identity";

/** The facts from which version skew and running upgrades are detected. */
export interface VersionFacts {
    readonly cluster: ClusterFacts;
    /** The node being changed, which is excluded from the checks. */
    readonly nodeName: string;
    readonly autopilotPlans: readonly AutopilotPlanObject[];
    /** The Plans of system-upgrade-controller. Read only on MKE clusters. */
    readonly nodePlans?: readonly NodePlanObject[];
    /** Undefined if the cluster has no MkeConfig. */
    readonly mkeConfig: MkeConfigObject | undefined;
    /** The k0s that is about to be installed; undefined for a removal. */
    readonly plannedInstall?: PlannedInstall;
}

interface PlannedInstall {
    readonly kind: NodeKind;
    readonly version: string;
    /** True if the node may join with this version beside older controllers. See `joinTarget`. */
    readonly isUpgradeTarget?: boolean;
    /** The part of the `k0s` input that permits an upgrade to a minor version that pulumi-mke does not know. */
    readonly k0s?: UpgradePathInputs["k0s"];
}

export function plannedInstallOf(
    inputs: Pick<NodeInputs, "role" | "k0s" | "upgrade">,
    cluster: ClusterFacts,
): PlannedInstall {
    // Default to the version of the helper, the existing controller through which the cluster is accessed.
    const version = inputs.k0s.version ?? cluster.helperController.k0sVersion;
    return {
        kind: nodeKindOf(inputs.role),
        version,
        isUpgradeTarget: version === joinTarget(inputs, cluster),
        k0s: inputs.k0s,
    };
}

/**
 * Terminal states of a k0s autopilot plan. Autopilot processes only plans that are `Schedulable`, `SchedulableWait` or
 * have no state (k0s 1.32.1 to 1.36.3, pkg/autopilot/controller/plans). `InconsistentTargets` and `MissingSignalNode`
 * occur up to k0s 1.32.11, 1.33.7 and 1.34.3, but a plan outlives later upgrades.
 */
const TERMINAL_STATES = new Set([
    "Completed",
    "IncompleteTargets",
    "Restricted",
    "ApplyFailed",
    "Warning",
    "InconsistentTargets",
    "MissingSignalNode",
]);

/** The MKE version of a control plane Node (docs.mirantis.com, "Obtain the version of the current cluster"). */
export const MKE_VERSION_LABEL = "mke/version";

const UPGRADING = /^(upgrad|rollback|rolling.?back)/i;

/** Describes each version mismatch or running upgrade that blocks an operation (safety.md 22). */
export function versionConflicts(versions: VersionFacts): string[] {
    const { cluster, nodeName, autopilotPlans, mkeConfig, plannedInstall } = versions;
    return [
        ...(plannedInstall === undefined ? [] : installProblems(plannedInstall, cluster)),
        // Compare the versions of the existing controllers. The second argument exempts the node being changed.
        ...versionProblems(cluster, { nodeNames: [nodeName], memberIds: [] }).map(({ what }) => what),
        ...unfinishedPlans(autopilotPlans).map(describeAutopilotPlan),
        ...describeRunningNodePlans(versions),
        ...(mkeConfig === undefined ? [] : detectMkeUpgrade(mkeConfig, cluster.nodes, nodeName)),
    ];
}

export function unfinishedPlans(plans: readonly AutopilotPlanObject[]): AutopilotPlanObject[] {
    return plans.filter(({ state }) => !TERMINAL_STATES.has(state));
}

/**
 * Lists the reasons why a node cannot join with the planned k0s version. A controller must have the cluster's version,
 * or the version to which the cluster is being upgraded. A worker may be older, but never a minor version newer.
 */
export function installProblems(install: PlannedInstall, cluster: ClusterFacts): string[] {
    const { kind, version: target, isUpgradeTarget, k0s = {} } = install;
    // The cluster's version. During an upgrade, this is the version of the oldest healthy controller.
    const oldestVersion = oldestControllerVersion(cluster);
    const joinsAsUpgrade = isUpgradeTarget === true && isOlder(oldestVersion, target);
    if (!joinsAsUpgrade) return versionSkewProblems(install, oldestVersion);
    const problem =
        describeUnsupportedVersion(target) ??
        upgradeProblem({ target, cluster, inputs: { role: kind, k0s } }, oldestVersion);
    if (problem !== undefined) return [problem];
    if (kind === "worker") return versionSkewProblems(install, oldestVersion);
    // From k0s 1.35.5, the controller that serves a join adds the new member to etcd as a learner. A k0s leader of an
    // older version never promotes learners. In a cluster with both, the join must go through an older controller.
    if (!learnerMayStall(cluster)) return [];
    return [
        `while a controller runs ${oldestVersion}, new ones must join through it; list it in \`cluster.controllers\``,
    ];
}

/** Compares a joining node's version with the cluster's version, without making an exception for an upgrade. */
export function versionSkewProblems({ kind, version }: PlannedInstall, clusterVersion: string): string[] {
    const unsupported = describeUnsupportedVersion(version);
    if (unsupported !== undefined) return [unsupported];
    if (version === clusterVersion) return [];
    if (kind === "controller") return [`k0s ${version} would be installed, the cluster runs ${clusterVersion}`];
    const parsedWorker = parseVersion(version);
    const parsedCluster = parseVersion(clusterVersion);
    if (parsedWorker === undefined || parsedCluster === undefined)
        return [`k0s ${version} cannot be compared with the cluster's ${clusterVersion}`];
    const isNewer =
        parsedWorker.major > parsedCluster.major ||
        (parsedWorker.major === parsedCluster.major && parsedWorker.minor > parsedCluster.minor);
    return isNewer ? [`the worker's k0s ${version} would be newer than the controllers' ${clusterVersion}`] : [];
}

/**
 * For this long after a Node becomes Ready, system-upgrade-controller Plans that run on it are ignored. A Plan still
 * exists after its rollout and runs on every new Node, and such a run must not block the next join.
 */
const NEW_NODE_MS = 10 * 60_000;

function describeRunningNodePlans({ nodePlans = [], cluster: { nodes, now }, nodeName }: VersionFacts): string[] {
    const establishedNodes = nodes.filter(
        ({ name, ready, readySince }) => name !== nodeName && ready && now - readySince > NEW_NODE_MS,
    );
    return nodePlans.flatMap(({ name, applying }) => {
        const node = establishedNodes.find((candidate) => applying.includes(candidate.name));
        return node === undefined ? [] : [`${name} of plans.upgrade.cattle.io is upgrading Node ${node.name}`];
    });
}

function describeAutopilotPlan({ name, state }: AutopilotPlanObject): string {
    return `autopilot plan ${name} is unfinished (${state === "" ? "not processed yet" : state})`;
}

/**
 * Detects an MKE upgrade in progress. MkeConfig's status is undocumented, so every plausible field and the Nodes'
 * labels are checked.
 */
function detectMkeUpgrade(config: MkeConfigObject, nodes: readonly NodeObject[], nodeName: string): string[] {
    const { version, appliedVersion, phase, conditions } = config;
    const differsFromSpec = (other: string): boolean =>
        version !== undefined && withoutVPrefix(other) !== withoutVPrefix(version);
    const evidence: string[] = [];
    if (appliedVersion !== undefined && differsFromSpec(appliedVersion))
        evidence.push(`MkeConfig specifies version ${version}, but its status reports ${appliedVersion}`);
    if (phase !== undefined && UPGRADING.test(phase)) evidence.push(`MkeConfig reports ${phase}`);
    for (const { type, status, message } of conditions) {
        if (UPGRADING.test(type) && status === "True")
            evidence.push(`MkeConfig reports ${type}${message === "" ? "" : `: ${message}`}`);
    }
    const otherControllers = nodes.filter((node) => node.name !== nodeName && hasControllerKubelet(node));
    for (const { name, labels } of otherControllers) {
        const nodeVersion = labels[MKE_VERSION_LABEL];
        if (nodeVersion !== undefined && differsFromSpec(nodeVersion))
            evidence.push(`Node ${name} is at MKE ${nodeVersion}, MkeConfig specifies ${version}`);
    }
    return evidence;
}

function withoutVPrefix(version: string): string {
    return version.replace(/^v/, "");
}
