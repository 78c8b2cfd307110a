import { bagOf } from "./bag";
import type { NodeInputs } from "./inputs";
import { isBeforeMinor, isOlder, minorOf, minorsBehind, NEEDS_TOKEN_AT_START } from "./k0s-version";

/** On `kube-system` while controllers are being upgraded; holds an `UpgradeRecord`. */
export const UPGRADE_ANNOTATION = "pulumi-mke/upgrade";
/** On a Node from before its drain until its upgrade is verified; holds the target version. */
export const UPGRADING_ANNOTATION = "pulumi-mke/upgrading";

export const INTERRUPTED_UPGRADE = "an upgrade of k0s did not complete";

export interface UpgradeRecord {
    readonly owner: string;
    /** The versions that controllers may run side by side, oldest first (safety.md 26). */
    readonly versions: readonly string[];
}

/** A malformed record permits nothing. */
export function upgradeRecordIn(annotations: Readonly<Record<string, string>>): UpgradeRecord | undefined {
    try {
        const { owner, versions } = bagOf(JSON.parse(annotations[UPGRADE_ANNOTATION] ?? "{}"));
        const isValid =
            typeof owner === "string" && Array.isArray(versions) && versions.every((one) => typeof one === "string");
        return isValid ? { owner, versions } : undefined;
    } catch {
        return undefined;
    }
}

/** The version that the node should run; undefined without the opt-in. */
export function upgradeTarget({ upgrade, k0s }: Pick<NodeInputs, "upgrade" | "k0s">): string | undefined {
    return upgrade === "in-place" ? k0s.version : undefined;
}

/** A worker cannot be a minor version ahead of the controllers, so it copies the helper controller's k0s and is upgraded later. */
export function withJoinVersion(inputs: NodeInputs, clusterVersion: string): NodeInputs {
    const target = upgradeTarget(inputs);
    if (inputs.role !== "worker" || target === undefined || minorsBehind(clusterVersion, target) <= 0) return inputs;
    return { ...inputs, k0s: { installPath: inputs.k0s.installPath } };
}

/** Minor versions that can be reached from the one before. 1.34 and 1.37 change etcd's minor version. */
const MINOR_TARGETS = [35, 36];

/** Why k0s cannot go from one version to the other in one step; undefined if it can. */
export function upgradePathProblem(from: string, to: string): string | undefined {
    const [old, next] = [minorOf(from), minorOf(to)];
    const path = `k0s ${from} to ${to}`;
    if (from === to) return undefined;
    if (old === undefined || next?.major !== old.major) return `${path} is not a known upgrade path`;
    if (isOlder(to, from)) return `${path} is a downgrade, which k0s does not support`;
    if (next.minor > old.minor + 1)
        return `${path} skips a minor version; upgrade to ${old.major}.${old.minor + 1} first`;
    if (to === NEEDS_TOKEN_AT_START)
        return `workers of k0s ${to} do not start once their join token is erased; choose a later release`;
    if (next.minor === old.minor || MINOR_TARGETS.includes(next.minor)) return undefined;
    const supported = MINOR_TARGETS.map((minor) => `1.${minor}`).join(" and ");
    return `${path} is not supported: pulumi-mke performs minor upgrades only to ${supported}; use k0sctl or autopilot for this step`;
}

export function crossesMinor(from: string, to: string, minor: number): boolean {
    return isBeforeMinor(from, minor) && !isBeforeMinor(to, minor);
}

export function movesToContainerd2(from: string, to: string): boolean {
    return crossesMinor(from, to, 36);
}

export function isContainerdDropIn(path: string): boolean {
    return /^\/etc\/k0s\/containerd\.d\/[^/]+\.toml$/.test(path);
}

/** k0s 1.36 exits on such a drop-in (`ValidateConfigFile` in its source). The content may hold passwords and is never quoted. */
export function dropInProblem(path: string, content: string): string | undefined {
    const lines = content.split("\n").map((line) => line.replace(/#.*/, "").trim());
    const firstTable = lines.findIndex((line) => line.startsWith("["));
    const topLevel = firstTable < 0 ? lines : lines.slice(0, firstTable);
    const isLegacy =
        topLevel.some((line) => /^["']?version["']?\s*=\s*[12]$/.test(line)) ||
        lines.some((line) => /^[^=]*["']io\.containerd\.grpc\.v1\.cri["']/.test(line));
    return isLegacy ? `${path} is in containerd 1 format, which k0s 1.36 rejects; convert it to version 3` : undefined;
}
