import type { HostFacts } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { isBeforeMinor, isOlder, parseVersion } from "../../model/versions/k0s-version";
import {
    FIRST_K0S_REPORTING_VERSION,
    findUpgradePathProblem,
    type UpgradePathInputs,
} from "../../model/versions/upgrade";
import { describeMember } from "../health/cluster-health";
import { controllerVersions, versionOfMember } from "./controller-versions";
import { ownershipMarkerOf } from "../identity/identity";
import type { NodeInCluster } from "../rollout/unfinished-update";
import { refuse, type Refusal } from "../plans/refusal";
import { isNodeWorking, type Repair } from "../repair/repair-plan";
import { nodesThatCount } from "../health/other-nodes";

/** The facts that decide whether a node's k0s is upgraded in place. */
export interface UpgradeSituation extends NodeInCluster {
    /** The desired k0s version. */
    readonly target: string;
    readonly inputs: UpgradePathInputs;
    /** How the node differs from a healthy node, and the action that would correct that. */
    readonly repair: Repair;
}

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
    /** This node is the first controller of the cluster to get the new version. */
    readonly isFirstController: boolean;
}

export const PLANNING_UPGRADE = { stage: "planning the upgrade", refusesTurn: true } as const;

/** Minor versions that a kubelet may be behind the API server. */
const MAX_KUBELET_SKEW = 3;

/** Plans one node's upgrade (safety.md 26). Returns undefined if the node is up to date, or must be repaired first. */
export function planUpgrade(situation: UpgradeSituation): Upgrade | Refusal | undefined {
    const { target: to, host, cluster, inputs } = situation;
    const runningVersion = host.status.state === "responding" ? host.status.version : undefined;
    const from = installedVersion(host);
    const binary = host.units[nodeKindOf(inputs.role)]?.args[0];
    if (from === undefined || binary === undefined || !isUpgradeDue(situation, from)) return undefined;
    const problem = upgradeProblem(situation, from);
    if (problem !== undefined) return { ...refuse(problem, [], "upgrade-refused"), ...PLANNING_UPGRADE };
    const isFirstController = inputs.role !== "worker" && from !== to && !controllerVersions(cluster).includes(to);
    return { kind: "upgrade", from, to, binary, restart: runningVersion !== to, isFirstController };
}

/** The running k0s version if `k0s status` responds. Otherwise the version of the installed binary. */
export function installedVersion({ status, binary }: HostFacts): string | undefined {
    return status.state === "responding" ? status.version : binary?.version;
}

function hasInterruptedUpgrade({ host }: UpgradeSituation): boolean {
    return ownershipMarkerOf(host)?.operation?.kind === "upgrade";
}

function isUpgradeDue(situation: UpgradeSituation, from: string): boolean {
    const { target } = situation;
    if (hasInterruptedUpgrade(situation)) return from === target || isOlder(from, target);
    return isHealthyAndIdle(situation) && isOlder(from, target);
}

/** True if the node is healthy, has an ownership marker, and has no unfinished operation. */
export function isHealthyAndIdle({ host, repair }: Pick<UpgradeSituation, "host" | "repair">): boolean {
    const marker = ownershipMarkerOf(host);
    return isNodeWorking(repair) && marker !== undefined && marker.operation === undefined;
}

/**
 * Returns why the change from version `from` to `target` is not allowed, or undefined if it is. Applies both to an
 * in-place upgrade and to a node that joins with the target version.
 */
export function upgradeProblem(
    { target, cluster, inputs }: Pick<UpgradeSituation, "target" | "cluster"> & { readonly inputs: UpgradePathInputs },
    from: string,
): string | undefined {
    if (cluster.mke) return 'this is an MKE cluster, which only `mkectl upgrade` can upgrade; set `upgrade: "never"`';
    // An upgraded controller runs alongside the older controllers, so the step from their versions must be valid too.
    const olderVersions =
        inputs.role === "worker" ? [] : controllerVersions(cluster).filter((candidate) => isOlder(candidate, target));
    const [pathProblem] = [from, ...olderVersions].flatMap(
        (version) => findUpgradePathProblem(version, target, inputs) ?? [],
    );
    if (pathProblem !== undefined) return pathProblem;
    const memberWithoutVersion = cluster.members.find(
        (candidate) => candidate.health === "healthy" && versionOfMember(candidate, cluster) === undefined,
    );
    if (memberWithoutVersion !== undefined) {
        return `no ControlNode reports the version of controller ${describeMember(memberWithoutVersion)}; that requires k0s ${FIRST_K0S_REPORTING_VERSION} or later, with its autopilot component enabled`;
    }
    if (inputs.role === "worker") return undefined;
    const minKubeletMinor = (parseVersion(target)?.minor ?? 0) - MAX_KUBELET_SKEW;
    const outdatedNode = nodesThatCount(cluster, "cut-off").find(({ kubeletVersion = "" }) =>
        isBeforeMinor(kubeletVersion, minKubeletMinor),
    );
    return (
        outdatedNode &&
        `Node ${outdatedNode.name} would be more than ${MAX_KUBELET_SKEW} minor versions behind; upgrade or replace it first`
    );
}
