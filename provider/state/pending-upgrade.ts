/**
 * Compares the k0s version in a node's Pulumi state with its target version (`upgradeTarget`).
 */
import { RefusedError } from "../basics/errors";
import { hasDrift } from "../model/drift";
import { summarizeDrift } from "../model/drift-sentences";
import type { StoredInputs } from "../model/inputs";
import { type RawObject, objectOrEmpty, stringify, UNKNOWN, asKnownString } from "../model/raw-object";
import { describeIncompleteVersion, isOlder } from "../model/versions/k0s-version";
import {
    findUpgradePathProblem,
    isFollower,
    minorOf,
    type UpgradePathInputs,
    upgradeTarget,
    type VersionInputs,
} from "../model/versions/upgrade";
import { type NodeOutputs, withAddedDrift } from "./outputs";

export const FOLLOWER_REASON = "it follows the controllers' upgrade";

export function startsFollowing(olds: NodeOutputs, news: RawObject): boolean {
    const isDue = news["targetVersion"] === UNKNOWN || needsUpgrade(olds, news);
    return isFollower(versionInputsOf(news)) && isDue && !hasDrift(olds.drift, "upgrade-pending");
}

/** False while the target version is unknown in a preview. */
export function needsUpgrade({ status, k0sVersion, drift }: NodeOutputs, news: StoredInputs | RawObject): boolean {
    const target = readTargetVersion(news);
    if (target === undefined || status === "joining") return false;
    return k0sVersion === undefined || isOlder(k0sVersion, target) || hasDrift(drift, "upgrade-interrupted");
}

/**
 * Adds an entry to the `drift` output if the node's k0s is older than the target version. Any entry in `drift` makes
 * `diff` request an update, so the next `pulumi up` upgrades the node even if no input has changed.
 */
export function withPendingUpgrade(outputs: NodeOutputs): NodeOutputs {
    const baseOutputs = withoutPendingUpgrade(outputs);
    const { k0sVersion, status } = baseOutputs;
    const target = upgradeTarget(baseOutputs);
    if (status === "joining" || target === undefined || k0sVersion === undefined) return baseOutputs;
    if (!isOlder(k0sVersion, target)) return baseOutputs;
    return withAddedDrift(baseOutputs, { kind: "upgrade-pending", subject: target, from: k0sVersion });
}

/** A node that was downgraded, as by a restore, is not upgraded again without another edit. */
export function withoutUndoneUpgrade(refreshed: NodeOutputs, { k0sVersion = "" }: NodeOutputs): NodeOutputs {
    const isUndone = k0sVersion === refreshed.targetVersion && isOlder(refreshed.k0sVersion ?? k0sVersion, k0sVersion);
    return isUndone ? { ...refreshed, targetVersion: undefined } : refreshed;
}

/** Undoes `withPendingUpgrade`, including its effect on `status` and on the one-line summary `state`. */
export function withoutPendingUpgrade(outputs: NodeOutputs): NodeOutputs {
    if (upgradeTarget(outputs) === undefined) return outputs;
    const drift = outputs.drift.filter(({ kind }) => kind !== "upgrade-pending");
    // Only the first entry degrades a node and becomes its `state`.
    if (outputs.drift[0]?.kind !== "upgrade-pending") return { ...outputs, drift };
    if (drift.length === 0) return { ...outputs, drift, status: "ready", state: "ready" };
    return { ...outputs, drift, state: summarizeDrift(drift) };
}

/**
 * Throws if the node cannot move from its stored k0s version to the target version. `diff` calls this function with the
 * stored outputs (`olds`) and the new inputs (`news`), so an impossible upgrade already fails in the preview. An
 * unchanged target version is not checked, so that it never blocks an unrelated edit.
 */
export function requireUpgradePath(
    olds: NodeOutputs,
    news: RawObject,
    { replaces }: { readonly replaces: readonly string[] },
): void {
    const change = findNewTargetVersion(olds, news);
    // A follower without a path stays behind.
    if (change === undefined || isFollower(versionInputsOf(news))) return;
    const { from, to } = change;
    const incomplete = describeIncompleteVersion(to);
    if (incomplete !== undefined) throw upgradeRefusedError(olds, change, `\`k0s.version\` ${incomplete}`);
    // Allow a downgrade after an interrupted upgrade. Only the update can check on the host whether a rollback is safe.
    const wasInterrupted = hasDrift(olds.drift, "upgrade-interrupted");
    if (replaces.length === 0 && isOlder(to, from) && wasInterrupted) return;
    // A replaced worker is installed from scratch, so it may skip versions. A replaced controller may not, because a
    // newer controller upgrades the cluster itself.
    const isFreshInstall = replaces.length > 0 && olds.role === "worker" && isOlder(from, to);
    const problem = isFreshInstall ? undefined : findUpgradePathProblem(from, to, readUpgradePathInputs(news, to));
    if (problem !== undefined) throw upgradeRefusedError(olds, change, problem);
}

interface NewTargetVersion {
    readonly from: string;
    readonly to: string;
}

/** The stored k0s version and the target version, if the program has changed the target and its value is known. */
export function findNewTargetVersion(olds: NodeOutputs, news: RawObject): NewTargetVersion | undefined {
    const from = olds.k0sVersion;
    const to = readTargetVersion(news);
    if (typeof from !== "string" || to === undefined) return undefined;
    return to === readTargetVersion(olds) ? undefined : { from, to };
}

export function upgradeRefusedError(
    olds: NodeOutputs,
    { from, to }: NewTargetVersion,
    problem: string,
    fix?: string,
): RefusedError {
    const rollForwardAdvice = isOlder(to, from)
        ? [
              `Set \`k0s.version\` to ${from} again, which also finishes a rollout that has stopped.`,
              "To only return a drained node to service, remove `upgrade`.",
          ]
        : undefined;
    return new RefusedError({
        stage: "planning the upgrade",
        host: stringify(olds.host),
        what: problem,
        advice: [
            fix,
            "The node was not changed.",
            rollForwardAdvice,
            `If it no longer runs ${from}, run \`pulumi refresh\` first.`,
        ],
        concern: "upgrade-refused",
    });
}

/** Undefined if there is no target version, or if it is unknown in a preview. */
export function readTargetVersion(inputs: VersionInputs | RawObject): string | undefined {
    return asKnownString(upgradeTarget(versionInputsOf(inputs)));
}

/** In a preview, each of the values may be unknown. */
export function versionInputsOf({ upgrade, k0s, targetVersion }: VersionInputs | RawObject): VersionInputs {
    const version = k0s === UNKNOWN ? UNKNOWN : objectOrEmpty(k0s)["version"];
    return { upgrade, k0s: { version }, targetVersion } as VersionInputs;
}

/**
 * `k0s.allowUnknownMinor` may be an unresolved Pulumi output (`UNKNOWN`) in a preview. It is then assumed to name the
 * target's minor version, such as "1.37" for v1.37.0, which permits the upgrade. The update checks the real value.
 */
function readUpgradePathInputs({ role, k0s, k0sConfig }: RawObject, to: string): UpgradePathInputs {
    const configuredMinor = objectOrEmpty(k0s)["allowUnknownMinor"];
    const allowUnknownMinor = configuredMinor === UNKNOWN ? minorOf(to) : stringify(configuredMinor);
    return { role: role === "worker" ? role : "controller", k0s: { allowUnknownMinor }, k0sConfig };
}
