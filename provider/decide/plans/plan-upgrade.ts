import { memberAt, shareAddress } from "../../model/addresses";
import type { ClusterFacts, NodeObject, NodeTaint } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { type NodeInputs, kindOf } from "../../model/inputs";
import { isOlder, isBeforeMinor, minorOf, minorsBehind } from "../../model/k0s-version";
import { type Maintenance, MAINTENANCE_ANNOTATION } from "../../model/maintenance";
import { nodeNamed } from "../../model/named";
import { REPORTS_VERSION, upgradePathProblem, type Upgrader, UPGRADING_ANNOTATION } from "../../model/upgrade";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../host/names";
import { identityOf } from "../host/taints";
import { clusterProblems, describeMember, type Exempt, type Problem, withNodeTolerance } from "../state/cluster-health";
import { controllerVersions, versionOfMember } from "../state/controller-versions";
import { markerOf } from "../state/identity";
import { awayIn, mostAway } from "../state/pool";
import { refuseRenamingRestart } from "../state/renamed";
import { refuse, type Refusal } from "./refusal";
import type { Repair } from "./repair-plan";

export interface UpgradeSituation {
    readonly target: string;
    readonly inputs: Upgrader & Pick<NodeInputs, "pool" | "preflight" | "waitFor">;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    readonly repair: Repair;
    /** The program also changes k0s's flags, environment or configuration. */
    readonly changesSettings: boolean;
    /** Nodes that this run is upgrading right now. */
    readonly inProgress: readonly string[];
    /** Nodes that this run removes. They hold up no upgrade, unless a rule needs them gone. */
    readonly departing: Pick<Exempt, "nodeNames" | "memberIds">;
}

/** A node's turn in a rollout. It has no `target` if the version stays. */
type Turn = Omit<UpgradeSituation, "target"> & Partial<Pick<UpgradeSituation, "target">>;

export interface VersionChange {
    readonly from: string;
    readonly to: string;
    /** The binary that the service runs. */
    readonly binary: string;
}

export interface Upgrade extends VersionChange {
    readonly kind: "upgrade";
    /** False if an interrupted run has already started the target version. */
    readonly restart: boolean;
    readonly drain: boolean;
    /** No controller runs the target yet. */
    readonly isFirst: boolean;
    /** Maintenance that shares the upgrade's turn and drain. */
    readonly maintenance?: Maintenance;
    /** The node takes its turn for the maintenance alone. */
    readonly keepsVersion?: true;
    /** Why the upgrade must wait. These are never errors: Pulumi would not reach the repair or delete that clears them. */
    readonly blockers: readonly Problem[];
}

export const PLANNING_UPGRADE = "planning the upgrade";

/** Minor versions that a kubelet may be behind the API server. */
const KUBELET_SKEW = 3;

/** Decides one node's upgrade (safety.md 26). undefined: the node is up to date, or needs an ordinary repair first. */
export function planUpgrade(situation: UpgradeSituation): Upgrade | Refusal | undefined {
    const { target: to, host, cluster, inputs } = situation;
    const running = host.status.state === "answers" ? host.status.version : undefined;
    const from = installedVersion(host);
    const binary = host.units[kindOf(inputs.role)]?.args[0];
    if (from === undefined || binary === undefined || !isDue(situation, from)) return undefined;
    const problem = upgradeProblem(situation, from);
    if (problem !== undefined) return { ...refuse(problem, [], "upgrade-refused"), stage: PLANNING_UPGRADE };
    const restart = running !== to;
    const renamed = restart ? refuseRenamingRestart(host, situation.nodeName) : undefined;
    if (renamed !== undefined) return { ...renamed, stage: PLANNING_UPGRADE };
    return {
        ...{ kind: "upgrade", from, to, binary, restart },
        drain: from !== to && running !== undefined && canMovePods(situation),
        isFirst: inputs.role !== "worker" && from !== to && !controllerVersions(cluster).includes(to),
        blockers: restart ? blockersOf(situation) : [],
    };
}

/** The version that runs, or else the one that would start. */
export function installedVersion({ status, binary }: HostFacts): string | undefined {
    return status.state === "answers" ? status.version : binary?.version;
}

function resumes({ host }: Turn): boolean {
    return markerOf(host)?.operation?.kind === "upgrade";
}

function isDue(situation: UpgradeSituation, from: string): boolean {
    const { target, changesSettings } = situation;
    // After a failed start of the new version, changed settings are the fix, and an ordinary update applies them.
    if (resumes(situation)) return from === target ? !changesSettings : isOlder(from, target);
    return isSettled(situation) && isOlder(from, target);
}

/** The node is healthy and marked, and no operation on it is unfinished. */
export function isSettled({ host, repair }: Turn): boolean {
    const marker = markerOf(host);
    const isHealthy = repair.action === "nothing" || repair.action === "adopt";
    return isHealthy && marker !== undefined && marker.operation === undefined;
}

/** Why a node may not move from this version to the target, by an upgrade or by joining. */
export function upgradeProblem(
    { target, cluster, inputs }: Pick<UpgradeSituation, "target" | "cluster"> & { readonly inputs: Upgrader },
    from: string,
): string | undefined {
    if (cluster.mke)
        return 'this is an MKE cluster, which only `mkectl upgrade` can upgrade; remove `upgrade: "in-place"`';
    const older = inputs.role === "worker" ? [] : controllerVersions(cluster).filter((one) => isOlder(one, target));
    const [path] = [from, ...older].flatMap((version) => upgradePathProblem(version, target, inputs) ?? []);
    if (path !== undefined) return path;
    const unknown = cluster.members.find(
        (one) => one.health === "healthy" && versionOfMember(one, cluster) === undefined,
    );
    if (unknown !== undefined) {
        return `no ControlNode reports the version of controller ${describeMember(unknown)}; that requires k0s ${REPORTS_VERSION} or later, with its autopilot component enabled`;
    }
    if (inputs.role === "worker") return undefined;
    const oldestKubelet = (minorOf(target)?.minor ?? 0) - KUBELET_SKEW;
    const behind = cluster.nodes.find(({ kubeletVersion = "" }) => isBeforeMinor(kubeletVersion, oldestKubelet));
    return (
        behind &&
        `Node ${behind.name} would be more than ${KUBELET_SKEW} minor versions behind; upgrade or replace it first`
    );
}

export function blockersOf(situation: Turn): Problem[] {
    const { cluster, inputs, nodeName, peerAddress, inProgress, departing } = situation;
    const isWorker = inputs.role === "worker";
    const own = isWorker ? undefined : memberAt(cluster.members, peerAddress);
    const hasBegun = resumes(situation) || markerOf(situation.host)?.maintenance?.current !== undefined;
    const ignoresWorkers = !isWorker || inputs.pool !== undefined || hasBegun;
    const exempt = {
        nodeNames: [nodeName, ...inProgress, ...departing.nodeNames],
        memberIds: own === undefined ? departing.memberIds : [own.id],
        ...(ignoresWorkers && { notReadyWorkers: Infinity }),
    };
    const waits = [
        ...(isWorker ? olderControllers(situation) : []),
        ...(hasBegun ? [] : unfinished(situation, "upgrade", UPGRADING_ANNOTATION)),
        ...(hasBegun ? [] : unfinished(situation, "maintenance", MAINTENANCE_ANNOTATION)),
        ...exhaustedPool(situation),
    ];
    return [
        ...waits.map((what) => ({ what, transient: false })),
        ...clusterProblems(cluster, withNodeTolerance(exempt, inputs)),
    ];
}

/** A departing controller counts only if it is a minor version behind: Kubernetes allows any skew between patch releases. */
function olderControllers({ cluster, target, departing }: Turn): string[] {
    if (target === undefined) return [];
    const staying = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    const oldest =
        controllerVersions(cluster).find((version) => minorsBehind(version, target) > 0) ??
        controllerVersions({ ...cluster, members: staying }).find((version) => isOlder(version, target));
    return oldest === undefined ? [] : [`controllers are upgraded first, and one still runs ${oldest}`];
}

/** A failed or interrupted turn stops the rollout, also in later runs. Controllers never wait for workers. */
function unfinished(
    { cluster, inputs, nodeName, inProgress, departing }: Turn,
    work: string,
    annotation: string,
): string[] {
    const exempt = [nodeName, ...inProgress, ...departing.nodeNames];
    const isUnfinished = ({ name, annotations }: Pick<NodeObject, "name" | "annotations">): boolean =>
        annotation in annotations && !exempt.includes(name);
    const peers = cluster.members.flatMap(({ peerHosts }) => peerHosts);
    const nodes = cluster.nodes
        .filter(isUnfinished)
        .filter(({ addresses }) => inputs.role === "worker" || shareAddress(addresses, peers));
    const staying = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    const controllers = cluster.etcdMembers
        .filter(isUnfinished)
        .filter(({ memberId }) => staying.some(({ id }) => id === memberId));
    return [...nodes.map(({ name }) => `Node ${name}`), ...controllers.map(({ name }) => `controller ${name}`)].map(
        (subject) => `the ${work} of ${subject} has not completed`,
    );
}

function exhaustedPool({ inputs: { pool }, cluster: { nodes }, nodeName, inProgress, departing }: Turn): string[] {
    if (pool === undefined) return [];
    const unavailable = awayIn(pool.name, nodes).filter(
        (name) => ![...inProgress, ...departing.nodeNames].includes(name),
    );
    return unavailable.length < mostAway(pool, nodeName, nodes)
        ? []
        : [`maxUnavailable is used up by ${unavailable.join(", ")}`];
}

/** Without another Node for the pods, a drain only causes an outage. Nodes that are temporarily unavailable still count. */
export function canMovePods({ cluster: { nodes }, nodeName }: Turn): boolean {
    const own = nodeNamed(nodes, nodeName);
    if (own === undefined) return false;
    const isTolerated = ({ key, effect }: NodeTaint): boolean =>
        effect === "PreferNoSchedule" ||
        key.startsWith("node.kubernetes.io/") ||
        own.taints.some((taint) => taint.key === key);
    const takesPods = ({ unschedulable, annotations, taints }: NodeObject): boolean =>
        (!unschedulable || CORDON_ANNOTATION in annotations) &&
        taints.every((taint) => isTolerated(taint) || identityOf(taint) === annotations[EVICT_TAINT_ANNOTATION]);
    return nodes.some((node) => node !== own && takesPods(node));
}
