/** Which k0s upgrades are supported, and the annotations that record an upgrade in progress. */
import type { Drift } from "../drift";
import { adviceText } from "../../basics/errors";
import { isStringArray, parseJsonObject } from "../raw-object";
import { findEtcdFlagProblem, findEtcdUpgradeStep } from "./etcd-upgrade";
import type { K0sSource, NodeInputs } from "../inputs";
import { crossesMinor, isOlder, parseVersion, minorsBehind, VERSION_REQUIRING_JOIN_TOKEN } from "./k0s-version";

/** Set on the `kube-system` namespace while controllers are being upgraded. Holds an `UpgradeRecord` as JSON. */
export const CLUSTER_UPGRADE_ANNOTATION = "pulumi-mke/upgrade";
/** Stays on the `kube-system` namespace, and holds the version that pulumi-mke last upgraded a controller to. */
export const ROLLOUT_ANNOTATION = "pulumi-mke/rollout";
/**
 * Holds a node's target version, from before its drain until its upgrade is verified. It is set on the Node, or on the
 * EtcdMember of a controller that has no Node.
 */
export const NODE_UPGRADING_ANNOTATION = "pulumi-mke/upgrading";

export interface UpgradeRecord {
    readonly owner: string;
    /** The versions that controllers may run side by side, oldest first (safety.md 26). */
    readonly versions: readonly string[];
}

/** Returns undefined for a malformed record, so that it does not permit mixed versions. */
export function parseUpgradeRecord(annotations: Readonly<Record<string, string>>): UpgradeRecord | undefined {
    const { owner, versions } = parseJsonObject(annotations[CLUSTER_UPGRADE_ANNOTATION]);
    return typeof owner === "string" && isStringArray(versions) ? { owner, versions } : undefined;
}

export type VersionInputs = Pick<NodeInputs, "k0s" | "upgrade" | "targetVersion">;

/** The version that the node should run. Undefined if it keeps the one that it has. */
export function upgradeTarget({ upgrade, k0s, targetVersion }: VersionInputs): string | undefined {
    return upgrade === "in-place" ? k0s.version : targetVersion;
}

/** True for a worker that takes its target version from the controllers. */
export function isFollower({ k0s, targetVersion }: VersionInputs): boolean {
    return targetVersion !== undefined && k0s.version === undefined;
}

/** A follower copies a controller's binary, because a source of its own is that of an older version. */
export function withFollowedVersion(inputs: NodeInputs): NodeInputs {
    const { targetVersion: version, k0s } = inputs;
    if (version === undefined || !isFollower(inputs)) return inputs;
    return { ...inputs, k0s: { installPath: k0s.installPath, version, allowUnknownMinor: minorOf(version) } };
}

/** For example "1.37" for v1.37.0+k0s.0. */
export function minorOf(version: string): string {
    return version.slice(1).split(".", 2).join(".");
}

/** Drops stored drift about a version that the inputs no longer leave unapplied. Such an edit contacts no host. */
export function withoutOutdatedVersion(reported: readonly Drift[], inputs: VersionInputs): Drift[] {
    const declared = versionWithoutUpgrade(inputs);
    return reported.filter((entry) => entry.kind !== "version-unapplied" || entry.subject === declared);
}

export function versionWithoutUpgrade(inputs: VersionInputs): string | undefined {
    return upgradeTarget(inputs) === undefined ? inputs.k0s.version : undefined;
}

/**
 * A worker must not be a minor version ahead of the controllers. If its target version is that far ahead, it joins with
 * a copy of a controller's k0s binary and is upgraded later.
 */
export function withJoinVersion(inputs: NodeInputs, clusterVersion: string): NodeInputs {
    const target = upgradeTarget(inputs);
    if (inputs.role !== "worker" || target === undefined || minorsBehind(clusterVersion, target) <= 0) return inputs;
    return { ...inputs, k0s: { installPath: inputs.k0s.installPath } };
}

/** The newest minor version whose upgrade requirements are known. */
const NEWEST_KNOWN_MINOR = 37;

/** The first k0s release whose ControlNodes report their version. A rollout needs that to order the upgrades. */
export const FIRST_K0S_REPORTING_VERSION = "v1.32.3+k0s.0";

/** The inputs that decide which upgrades a node may take. */
export interface UpgradePathInputs extends Pick<NodeInputs, "role"> {
    readonly k0s: Pick<K0sSource, "allowUnknownMinor">;
    readonly k0sConfig?: unknown;
}

/** Why a node cannot go from one version to the other in one step; undefined if it can. */
export function findUpgradePathProblem(from: string, to: string, node: UpgradePathInputs): string | undefined {
    const current = parseVersion(from);
    const target = parseVersion(to);
    const path = `k0s ${from} to ${to}`;
    if (from === to) return undefined;
    if (current === undefined || target?.major !== current.major) return `${path} is not a known upgrade path`;
    if (isOlder(to, from)) return `${path} is a downgrade, which k0s does not support`;
    if (target.minor > current.minor + 1)
        return `${path} skips a minor version; upgrade to ${current.major}.${current.minor + 1} first`;
    if (to === VERSION_REQUIRING_JOIN_TOKEN)
        return `workers of k0s ${to} do not start once their join token is erased; choose a later release`;
    const minor = `${target.major}.${target.minor}`;
    const entersUnknownMinor = target.minor > Math.max(current.minor, NEWEST_KNOWN_MINOR);
    if (entersUnknownMinor && node.k0s.allowUnknownMinor !== minor) {
        return (
            `pulumi-mke knows the requirements of upgrades up to 1.${NEWEST_KNOWN_MINOR}; for ${path}, check the release notes ` +
            `of k0s and its etcd, then set \`k0s.allowUnknownMinor: "${minor}"\``
        );
    }
    return node.role === "worker" ? undefined : findControllerPathProblem(from, to, node.k0sConfig);
}

function findControllerPathProblem(from: string, to: string, k0sConfig: unknown): string | undefined {
    if (isOlder(from, FIRST_K0S_REPORTING_VERSION))
        return `controllers of k0s ${from} do not report their version; upgrade to ${FIRST_K0S_REPORTING_VERSION} or later with k0sctl or autopilot first`;
    const step = findEtcdUpgradeStep(from, to);
    if (step === undefined) return undefined;
    if (isOlder(from, step.minK0sVersion)) {
        return (
            `k0s ${to} brings etcd ${step.etcdVersion}, which requires etcd ${step.minEtcdVersion} or later on every member, and ` +
            `k0s ${from} has an older one; upgrade to ${step.intermediateK0sVersion} first`
        );
    }
    return findEtcdFlagProblem(k0sConfig, "`k0sConfig` and of each controller's k0s.yaml", step);
}

export function movesToContainerd2(from: string, to: string): boolean {
    return crossesMinor(from, to, 36);
}

export function isContainerdDropIn(path: string): boolean {
    return /^\/etc\/k0s\/containerd\.d\/[^/]+\.toml$/.test(path);
}

/** What k0s and containerd validate in a containerd drop-in. */
export interface DropInSummary {
    /** If set, the other fields are empty. */
    readonly syntaxErrorLine?: number;
    /** The first syntax that k0s accepts and containerd 2 rejects, in words. */
    readonly lenientSyntax?: string | undefined;
    /** The top-level `version`. An integer is a bigint. */
    readonly version?: unknown;
    readonly hasLegacyCriPlugin: boolean;
}

export function legacyDropInMessage(path: string): string {
    return `${path} is in containerd 1 format, which k0s 1.36 rejects; it requires version 3`;
}

/** For a refused upgrade to k0s 1.36, which writes `files` just before the restart. */
export const CONVERT_DROP_IN_ADVICE = adviceText([
    "Put the converted drop-in into `files` in the same run as the new `k0s.version`: an older k0s " +
        "ignores or rejects version 3.",
    "If `files` does not list it yet, first move the host's file out of its directory.",
]);
