import { RefusedError } from "../basics/errors";
import { type Bag, bagOf, textOf, UNKNOWN } from "../model/bag";
import { isOlder } from "../model/k0s-version";
import {
    dropInProblem,
    INTERRUPTED_UPGRADE,
    isContainerdDropIn,
    movesToContainerd2,
    upgradePathProblem,
    type UpgradePathInputs,
    upgradeTarget,
} from "../model/upgrade";
import type { DiffResult } from "./diff";
import { type NodeOutputs, withAddedDrift } from "./outputs";

const PENDING = "upgrade pending: ";

/** Reports drift if the node's k0s is older than the requested version, so that the next `up` upgrades it. */
export function withPendingUpgrade(outputs: NodeOutputs): NodeOutputs {
    const outs = withoutPendingUpgrade(outputs);
    const { k0sVersion, status } = outs;
    const target = upgradeTarget(outs);
    if (status === "joining" || target === undefined || k0sVersion === undefined) return outs;
    if (!isOlder(k0sVersion, target)) return outs;
    return withAddedDrift(outs, `${PENDING}k0s ${k0sVersion} to ${target}`);
}

export function withoutPendingUpgrade(outs: NodeOutputs): NodeOutputs {
    if (upgradeTarget(outs) === undefined) return outs;
    const drift = outs.drift.filter((line) => !line.startsWith(PENDING));
    if (!outs.state.startsWith(PENDING)) return { ...outs, drift };
    return {
        ...outs,
        drift,
        ...(drift.length === 0 ? { status: "ready", state: "ready" } : { state: drift.join("; ") }),
    };
}

/**
 * Called from `diff`, so that an impossible upgrade already fails in the preview. It checks only a target version that
 * has changed, because a refresh also calls `diff` and must not fail.
 */
export function requireUpgradePath(olds: Bag, news: Bag, { replaces }: Pick<DiffResult, "replaces">): void {
    const [from, to] = [olds["k0sVersion"], targetIn(news)];
    if (typeof from !== "string" || typeof to !== "string" || to === UNKNOWN || to === targetIn(olds)) return;
    // Allow a downgrade after an interrupted upgrade. Only the update can check on the host whether a rollback is safe.
    const { drift } = olds;
    if (replaces.length === 0 && isOlder(to, from) && Array.isArray(drift) && drift.includes(INTERRUPTED_UPGRADE))
        return;
    const hasNewRuntime = news["role"] !== "controller" && movesToContainerd2(from, to);
    // A replaced worker is installed from scratch, so it may skip versions. A replaced controller may not, because its
    // version is the cluster's.
    const isReinstalled = replaces.length > 0 && olds["role"] === "worker" && isOlder(from, to);
    const pathProblem = isReinstalled ? undefined : upgradePathProblem(from, to, upgradePathInputsIn(news, to));
    const what = pathProblem ?? (hasNewRuntime ? legacyDropIn(bagOf(news["files"])) : undefined);
    if (what === undefined) return;
    const forward = isOlder(to, from)
        ? ` Set \`k0s.version\` to ${from} again, which also finishes a rollout that has stopped.`
        : "";
    throw new RefusedError({
        stage: "planning the upgrade",
        host: textOf(olds["host"]),
        what,
        advice: `The node was not changed.${forward} If it no longer runs ${from}, run \`pulumi refresh\` first.`,
        topic: "upgrade-refused",
    });
}

function targetIn({ upgrade, k0s }: Bag): unknown {
    return upgrade === "in-place" ? bagOf(k0s)["version"] : undefined;
}

/**
 * If `k0s.allowUnknownMinor` is unknown in a preview, assume that it permits the upgrade. The update checks it again.
 */
function upgradePathInputsIn({ role, k0s, k0sConfig }: Bag, to: string): UpgradePathInputs {
    const given = bagOf(k0s)["allowUnknownMinor"];
    const allowUnknownMinor = given === UNKNOWN ? to.slice(1).split(".", 2).join(".") : textOf(given);
    return { role: role === "worker" ? role : "controller", k0s: { allowUnknownMinor }, k0sConfig };
}

function legacyDropIn(files: Bag): string | undefined {
    const dropIns = Object.keys(files).filter(isContainerdDropIn);
    return dropIns.flatMap((path) => dropInProblem(path, textOf(bagOf(files[path])["content"])) ?? [])[0];
}
