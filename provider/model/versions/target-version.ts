/**
 * Decides which k0s version a node is upgraded to (safety.md 26). `diff`, the preview and the operations all get the
 * answer with the node's inputs, as `targetVersion`, and read it with `upgradeTarget`. It is stored with the outputs, so
 * a controller's is also the record of the cluster's rollout.
 */
import { isDeepStrictEqual } from "node:util";
import type { NodeObject } from "../cluster";
import { hasDrift } from "../drift";
import type { NodeInputs } from "../inputs";
import { isImageBundle } from "../machine/image-bundles";
import type { ObservedOutputs } from "../outputs";
import { asString, objectOrEmpty, type RawObject, UNKNOWN } from "../raw-object";
import { listUnfinishedUpdates } from "../rollout/rollout-turn";
import { isOlder, isSameKubernetesVersion } from "./k0s-version";

export type VersionDecision = Pick<NodeInputs, "targetVersion" | "skippedVersion">;

export type StoredVersion = VersionDecision &
    Pick<NodeInputs, "k0s" | "files" | "dataDir"> &
    Pick<ObservedOutputs, "k0sVersion" | "drift" | "status">;

export interface VersionRequest {
    /** The node's checked inputs. In a preview, they may be unknown, and so may the result. */
    readonly news: RawObject;
    /** The versions that the program has read from k0sctl or mkectl files. Those tools apply them. */
    readonly foreignVersions: readonly string[];
    /** The version that this stack upgrades, or has upgraded, the cluster's controllers to. */
    readonly rollout: string | undefined;
    /** The cluster's record of a rollout. The state loses its own after a revert, or after a kill and a refresh. */
    readonly recordedRollout?: string | undefined;
}

/** For a node that stays on its host. */
export function decideTargetVersion(stored: StoredVersion, request: VersionRequest): VersionDecision {
    const { news } = request;
    const version = declaredVersion(news);
    if (version === undefined && news["role"] === "worker") return decideFollower(stored, request);
    if (version === undefined || !mayApply(version, request)) return {};
    if (version === UNKNOWN || version === stored.targetVersion) return { targetVersion: version };
    const { k0s, k0sVersion = k0s.version ?? version, targetVersion = k0sVersion } = stored;
    const isRaised = k0s.version === undefined || isOlder(k0s.version, version);
    // An edit may also correct an upgrade that is still pending to an earlier release.
    const isRequested = isRaised || news["upgrade"] === "in-place" || isOlder(k0sVersion, targetVersion);
    const isResumed = isUnfinished(stored, version) || (k0sVersion === version && request.recordedRollout === version);
    const isDue = isOlder(k0sVersion, version) || (isRaised && isResumed);
    return isRequested && isDue ? { targetVersion: version } : {};
}

/**
 * For a node that is about to join. It may bring a newer version than the cluster has only as part of a rollout, or if
 * the edit raises the version that its `predecessors` declared.
 */
export function decideJoinVersion(predecessors: readonly StoredVersion[], request: VersionRequest): VersionDecision {
    const version = declaredVersion(request.news);
    if (version === undefined || !mayApply(version, request)) return {};
    const isRaised = predecessors.some(
        (stored) => stored.k0s.version !== undefined && decideTargetVersion(stored, request).targetVersion === version,
    );
    return isRaised || version === request.rollout ? { targetVersion: version } : {};
}

/** A worker without a version of its own. One that has stayed behind tries again if it gets another source or bundle. */
function decideFollower(stored: StoredVersion, { news, rollout }: VersionRequest): VersionDecision {
    const { k0sVersion, skippedVersion } = stored;
    if (news["upgrade"] === "never" || stored.status === "joining" || k0sVersion === undefined) return {};
    if (rollout === undefined || rollout === UNKNOWN) return { targetVersion: rollout, skippedVersion };
    if (!isOlder(k0sVersion, rollout) && !isUnfinished(stored, rollout)) return {};
    const suppliesOf = ({ k0s, files }: { readonly k0s?: unknown; readonly files?: unknown }): unknown[] => [
        k0s,
        Object.entries(objectOrEmpty(files))
            .filter(([path]) => isImageBundle(path, stored))
            .map(([, file]) => objectOrEmpty(file)["content"] ?? objectOrEmpty(file)["sha256"]),
    ];
    const staysBehind = skippedVersion === rollout && isDeepStrictEqual(suppliesOf(stored), suppliesOf(news));
    return staysBehind ? { skippedVersion } : { targetVersion: rollout };
}

/** The state lacks the upgrade of a worker that was handed over to a run's last call, but its Node shows it. */
export function hasFollowed(
    { k0sVersion = "", drift }: StoredVersion,
    node: NodeObject | undefined,
    target: string,
): boolean {
    if (node === undefined || drift.length > 0 || listUnfinishedUpdates(node).length > 0) return false;
    // A kubelet does not report k0s's build.
    return isSameKubernetesVersion(node.kubeletVersion ?? "", target) && !isSameKubernetesVersion(k0sVersion, target);
}

function mayApply(version: string, { news: { upgrade }, foreignVersions }: VersionRequest): boolean {
    return upgrade === "in-place" || (upgrade !== "never" && !foreignVersions.includes(version));
}

/** The node runs this version, but its upgrade has yet to pass the checks. */
function isUnfinished({ k0sVersion, drift }: StoredVersion, version: string): boolean {
    return k0sVersion === version && hasDrift(drift, "upgrade-interrupted");
}

export function declaredVersion({ k0s }: RawObject): string | undefined {
    return k0s === UNKNOWN ? UNKNOWN : asString(objectOrEmpty(k0s)["version"]);
}
