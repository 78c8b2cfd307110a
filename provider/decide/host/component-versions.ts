import type { MkeConfigObject, NodePlanObject, PlanObject } from "../../model/mke";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { kindOf, type NodeInputs, type NodeKind } from "../../model/inputs";
import { versionProblems } from "../state/cluster-health";
import { isOlder, minorOf, unsupportedVersion } from "../../model/k0s-version";
import { type UpgradePathInputs, upgradeTarget } from "../../model/upgrade";
import { upgradeProblem } from "../plans/plan-upgrade";
import { learnerMayStall } from "../plans/upgrade-by-join";
import { joinVersion } from "../state/controller-versions";

/** The facts from which version skew and running upgrades are detected. */
export interface Versions {
    readonly cluster: ClusterFacts;
    /** The node being changed, which is excluded from the checks. */
    readonly nodeName: string;
    readonly plans: readonly PlanObject[];
    /** The Plans of system-upgrade-controller. Read only on MKE clusters. */
    readonly nodePlans?: readonly NodePlanObject[];
    /** Undefined if the cluster has no MkeConfig. */
    readonly mkeConfig: MkeConfigObject | undefined;
    /** The k0s that is about to be installed; undefined for a removal. */
    readonly installs?: Install;
}

interface Install {
    readonly kind: NodeKind;
    readonly version: string;
    /** The version is the target of `upgrade: "in-place"`. */
    readonly isTarget?: boolean;
    readonly k0s?: UpgradePathInputs["k0s"];
}

export function installOf(inputs: Pick<NodeInputs, "role" | "k0s" | "upgrade">, { helper }: ClusterFacts): Install {
    const version = inputs.k0s.version ?? helper.k0sVersion;
    return { kind: kindOf(inputs.role), version, isTarget: version === upgradeTarget(inputs), k0s: inputs.k0s };
}

/**
 * Terminal states of a k0s autopilot plan. Autopilot processes only plans that are `Schedulable`, `SchedulableWait` or
 * have no state (k0s 1.36.3, pkg/autopilot/controller/plans). `Warning` is not terminal: it marks a step for a retry.
 */
const TERMINAL_STATES = new Set(["Completed", "IncompleteTargets", "Restricted", "ApplyFailed"]);

/** The MKE version of a control plane Node (docs.mirantis.com, "Obtain the version of the current cluster"). */
export const MKE_VERSION_LABEL = "mke/version";
const CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane";

const UPGRADING = /^(upgrad|rollback|rolling.?back)/i;

/** Describes each version mismatch or running upgrade that blocks an operation (safety.md 22). */
export function versionConflicts(versions: Versions): string[] {
    const { cluster, nodeName, plans, mkeConfig, installs } = versions;
    return [
        ...(installs === undefined ? [] : installProblems(installs, cluster)),
        ...versionProblems(cluster, { nodeNames: [nodeName], memberIds: [] }).map(({ what }) => what),
        ...unfinishedPlans(plans).map(describePlan),
        ...runningNodePlans(versions),
        ...(mkeConfig === undefined ? [] : upgradeProblems(mkeConfig, cluster.nodes, nodeName)),
    ];
}

export function unfinishedPlans(plans: readonly PlanObject[]): PlanObject[] {
    return plans.filter(({ state }) => !TERMINAL_STATES.has(state));
}

/**
 * A controller joins at the cluster's version or at the target of an upgrade. A worker may be older, but never a minor
 * version newer.
 */
export function installProblems(installs: Install, cluster: ClusterFacts): string[] {
    const { kind, version: target, isTarget, k0s = {} } = installs;
    const oldest = joinVersion(cluster);
    if (isTarget !== true || !isOlder(oldest, target)) return joinVersionProblems(installs, oldest);
    const problem =
        unsupportedVersion(target) ?? upgradeProblem({ target, cluster, inputs: { role: kind, k0s } }, oldest);
    if (problem !== undefined) return [problem];
    if (kind === "worker") return joinVersionProblems(installs, oldest);
    return learnerMayStall(cluster)
        ? [`while a controller runs ${oldest}, new ones must join through it; list it in \`cluster.controllers\``]
        : [];
}

/** Checks the version of a joining node that is not part of an upgrade. */
export function joinVersionProblems({ kind, version }: Install, clusterVersion: string): string[] {
    const unsupported = unsupportedVersion(version);
    if (unsupported !== undefined) return [unsupported];
    if (kind === "controller") {
        return version === clusterVersion
            ? []
            : [`k0s ${version} would be installed, the cluster runs ${clusterVersion}`];
    }
    const [own, theirs] = [minorOf(version), minorOf(clusterVersion)];
    if (own === undefined || theirs === undefined) {
        return version === clusterVersion
            ? []
            : [`k0s ${version} cannot be compared with the cluster's ${clusterVersion}`];
    }
    const isNewer = own.major > theirs.major || (own.major === theirs.major && own.minor > theirs.minor);
    return isNewer ? [`the worker's k0s ${version} would be newer than the controllers' ${clusterVersion}`] : [];
}

/**
 * For this long after a Node becomes Ready, system-upgrade-controller Plans that run on it are ignored. A Plan still
 * exists after its rollout and runs on every new Node, and such a run must not block the next join.
 */
const NEW_NODE_MS = 10 * 60_000;

function runningNodePlans({ nodePlans = [], cluster: { nodes, now }, nodeName }: Versions): string[] {
    const settled = nodes.filter(
        ({ name, ready, readySince }) => name !== nodeName && ready && now - readySince > NEW_NODE_MS,
    );
    return nodePlans.flatMap(({ name, applying }) => {
        const node = settled.find((one) => applying.includes(one.name));
        return node === undefined ? [] : [`${name} of plans.upgrade.cattle.io is upgrading Node ${node.name}`];
    });
}

function describePlan({ name, state }: PlanObject): string {
    return `autopilot plan ${name} is unfinished (${state === "" ? "not processed yet" : state})`;
}

/**
 * Detects an MKE upgrade in progress. MkeConfig's status is undocumented, so every plausible field and the Nodes'
 * labels are checked.
 */
function upgradeProblems(config: MkeConfigObject, nodes: readonly NodeObject[], nodeName: string): string[] {
    const { version, appliedVersion, phase, conditions } = config;
    const differs = (other: string): boolean =>
        version !== undefined && withoutVPrefix(other) !== withoutVPrefix(version);
    const behind = nodes.filter(({ name, labels }) => {
        const nodeVersion = labels[MKE_VERSION_LABEL];
        return name !== nodeName && CONTROL_PLANE_LABEL in labels && nodeVersion !== undefined && differs(nodeVersion);
    });
    return [
        ...(appliedVersion !== undefined && differs(appliedVersion)
            ? [`MkeConfig specifies version ${version}, but its status reports ${appliedVersion}`]
            : []),
        ...(phase !== undefined && UPGRADING.test(phase) ? [`MkeConfig reports ${phase}`] : []),
        ...conditions
            .filter(({ type, status }) => UPGRADING.test(type) && status === "True")
            .map(({ type, message }) => `MkeConfig reports ${type}${message === "" ? "" : `: ${message}`}`),
        ...behind.map(
            ({ name, labels }) => `Node ${name} is at MKE ${labels[MKE_VERSION_LABEL]}, MkeConfig specifies ${version}`,
        ),
    ];
}

function withoutVPrefix(version: string): string {
    return version.replace(/^v/, "");
}
