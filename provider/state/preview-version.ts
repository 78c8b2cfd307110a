/** Version checks that need no connection, so that a preview fails before a replacement deletes anything. */
import type { RefusedError } from "../basics/errors";
import type { Problem } from "../inputs/shape";
import { type RawObject, objectOrEmpty, stringify, UNKNOWN } from "../model/raw-object";
import { describeUnsupportedVersion, isOlder } from "../model/versions/k0s-version";
import { notReplacedError } from "../model/refusals";
import type { DiffResult } from "./diff";
import { readTargetVersion } from "./pending-upgrade";

/**
 * For `check`: rejects a version that is too old to install. Applies only with `adopt: "never"`, because otherwise the
 * host may already be a node and need no installation.
 */
export function versionFailures(olds: RawObject, { k0s, adopt }: RawObject): Problem[] {
    // Old inputs mean that the node already exists.
    if (olds["host"] !== undefined || adopt !== "never") return [];
    const { version } = objectOrEmpty(k0s);
    const problem = typeof version === "string" ? describeUnsupportedVersion(version) : undefined;
    if (problem === undefined) return [];
    const reason = `is not supported: ${problem}. To adopt an existing node of this version, remove adopt: "never"`;
    return [{ property: "k0s.version", reason }];
}

/** Called from `diff`. Throws if the node will be replaced and the replacement's k0s version would be refused. */
export function requireInstallableSuccessor(olds: RawObject, news: RawObject, diff: DiffResult): void {
    if (diff.replaces.length === 0 || news["k0s"] === UNKNOWN) return;
    // The replacement adopts a host that is already a node, so nothing is installed.
    if (news["adopt"] === "required" && !diff.deleteBeforeReplace) return;
    const runningVersion = olds["k0sVersion"];
    const version = objectOrEmpty(news["k0s"])["version"] ?? runningVersion;
    if (typeof version !== "string" || version === UNKNOWN) return;
    const refusalError = (what: string, advice: string): RefusedError =>
        notReplacedError(stringify(olds["host"]), what, advice, "version-mismatch");
    const unsupportedReason = describeUnsupportedVersion(version);
    if (unsupportedReason !== undefined) {
        throw refusalError(
            unsupportedReason,
            "Upgrade the cluster if necessary, then set `k0s.version` to the controllers' version.",
        );
    }
    if (typeof runningVersion !== "string") return;
    // With an upgrade pending, the replacement joins at the cluster's current version.
    if (readTargetVersion(news) !== undefined && isOlder(runningVersion, version)) return;
    // Only a ready controller's stored version shows the cluster's version. A worker may run a different version, and
    // the stored version of an unreachable node may be out of date.
    const isComparable = olds["role"] !== "worker" && news["role"] !== "worker" && olds["status"] === "ready";
    const revertsUpgrade = olds["targetVersion"] === runningVersion && isOlder(version, runningVersion);
    if ((diff.deleteBeforeReplace || revertsUpgrade) && isComparable && version !== runningVersion) {
        throw refusalError(
            `k0s ${version} would be installed, but a controller must join with the cluster's version, last seen as ${runningVersion}`,
            "Correct or remove `k0s.version`. If the cluster was upgraded, run `pulumi refresh` first.",
        );
    }
}
