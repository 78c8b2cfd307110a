import { RefusedError } from "../basics/errors";
import { type Bag, bagOf, textOf, UNKNOWN } from "../model/bag";
import { isOlder } from "../model/k0s-version";
import {
    dropInProblem,
    isContainerdDropIn,
    movesToContainerd2,
    upgradePathProblem,
    upgradeTarget,
} from "../model/upgrade";
import type { DiffResult } from "./diff";
import type { NodeOutputs } from "./outputs";

const PENDING = "upgrade pending: ";

/** A node that is behind its target reports drift, so that the next `up` upgrades it. */
export function withPendingUpgrade(outputs: NodeOutputs): NodeOutputs {
    const outs = withoutPendingUpgrade(outputs);
    const { k0sVersion, status, state, drift } = outs;
    const target = upgradeTarget(outs);
    if (status === "joining" || target === undefined || k0sVersion === undefined) return outs;
    if (!isOlder(k0sVersion, target)) return outs;
    const pending = `${PENDING}k0s ${k0sVersion} to ${target}`;
    const isReady = status === "ready";
    return {
        ...outs,
        status: isReady ? "degraded" : status,
        state: isReady ? pending : state,
        drift: [...drift, pending],
    };
}

export function withoutPendingUpgrade(outs: NodeOutputs): NodeOutputs {
    if (upgradeTarget(outs) === undefined) return outs;
    const drift = outs.drift.filter((line) => !line.startsWith(PENDING));
    return outs.state.startsWith(PENDING) ? { ...outs, drift, status: "ready", state: "ready" } : { ...outs, drift };
}

/** For `diff`: fails the preview of an impossible upgrade. Only a changed target counts, because a refresh calls `diff` too. */
export function requireUpgradePath(olds: Bag, news: Bag, { replaces }: Pick<DiffResult, "replaces">): void {
    const [from, to] = [olds["k0sVersion"], targetIn(news)];
    if (typeof from !== "string" || typeof to !== "string" || to === UNKNOWN || to === targetIn(olds)) return;
    const hasNewRuntime = news["role"] !== "controller" && movesToContainerd2(from, to);
    // A worker's successor is a new installation, however old the worker is. A controller's version is the cluster's.
    const isReinstalled = replaces.length > 0 && olds["role"] === "worker" && isOlder(from, to);
    const pathProblem = isReinstalled ? undefined : upgradePathProblem(from, to);
    const what = pathProblem ?? (hasNewRuntime ? legacyDropIn(bagOf(news["files"])) : undefined);
    if (what === undefined) return;
    throw new RefusedError({
        stage: "planning the upgrade",
        host: textOf(olds["host"]),
        what,
        advice: `The node was not changed. If it no longer runs ${from}, run \`pulumi refresh\` first.`,
        topic: "upgrade-refused",
    });
}

function targetIn({ upgrade, k0s }: Bag): unknown {
    return upgrade === "in-place" ? bagOf(k0s)["version"] : undefined;
}

function legacyDropIn(files: Bag): string | undefined {
    const dropIns = Object.keys(files).filter(isContainerdDropIn);
    return dropIns.flatMap((path) => dropInProblem(path, textOf(bagOf(files[path])["content"])) ?? [])[0];
}
