/**
 * "Guards" are checks that keep pulumi-mke from interfering with other tools. They refuse an operation while k0sctl is
 * working on the host, while another tool is upgrading the cluster, or if versions conflict. They block every
 * operation, repairs included (safety.md 22).
 */
import { formatMessage } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import { formatList } from "../../basics/text";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { AutopilotPlanObject } from "../../model/mke";
import { type VersionFacts, versionConflicts, unfinishedPlans } from "../host/component-versions";
import { versionProblems } from "../health/cluster-health";
import { controllerVersions } from "../upgrade/controller-versions";
import { refuse, type Refusal } from "./refusal";
import { START_REQUIRES_DATA_WARNING } from "../../model/membership/start-advice";

/**
 * k0sctl's lock file expires 30 s after its last renewal (observed.md 10). `shouldRecheck` therefore asks the caller to
 * check again for a while before it fails.
 */
export function refuseIfK0sctlLocked(host: HostFacts | undefined): Refusal | undefined {
    const lock = host?.k0sctlLock;
    if (lock === undefined) return undefined;
    return {
        ...refuse(`k0sctl is running against this host (${lock.holder})`, [], {
            concern: "concurrent-change",
            topic: "lock-held",
        }),
        shouldRecheck: true,
        advice:
            "Wait for k0sctl to finish, or stop it, then run again. Its lock (/run/lock/k0sctl) expires 30 " +
            "s after the last renewal.",
    };
}

/**
 * Refuses while the controllers' k0s versions conflict, or while another tool is upgrading the cluster (k0s autopilot,
 * system-upgrade-controller or MKE).
 */
export function refuseVersionConflicts(versions: VersionFacts): Refusal | undefined {
    const conflicts = versionConflicts(versions);
    if (conflicts.length === 0) return undefined;
    return {
        ...refuse(formatList(conflicts, "; "), [], { concern: "concurrent-change", topic: "version-mismatch" }),
        advice: versionConflictAdvice(unfinishedPlans(versions.autopilotPlans)),
    };
}

/** An unfinished autopilot plan counts as stalled after this many minutes without progress. */
const STALLED_MINUTES = 10;

/** Warns of an autopilot plan that has stalled, and of mixed controller versions that no upgrade explains. */
export function upgradeWarnings(cluster: ClusterFacts, autopilotPlans: readonly AutopilotPlanObject[]): string[] {
    const plans = unfinishedPlans(autopilotPlans);
    const versions = controllerVersions(cluster);
    const isRefused = versionProblems(cluster, { nodeNames: [], memberIds: [] }).length > 0;
    if (plans.length === 0 && versions.length > 1 && (cluster.upgrade === undefined || isRefused)) {
        const advice = isRefused
            ? "Until they match, every join, removal, repair and change of settings is refused"
            : `To finish the upgrade, set \`k0s.version\` to ${versions.at(-1)} with \`upgrade: "in-place"\``;
        return [
            formatMessage({
                what: `the controllers run k0s ${versions.join(" and ")}, although no upgrade is running`,
                advice: `${advice}.`,
            }),
        ];
    }
    return plans
        .filter(({ advancedAt = cluster.now }) => cluster.now - advancedAt > STALLED_MINUTES * 60_000)
        .map(({ name }) =>
            formatMessage({
                what:
                    `autopilot plan ${name} has not advanced for over ${STALLED_MINUTES} minutes, and blocks every join, ` +
                    "removal and repair",
                advice: `If it is stuck, cancel it from a controller: \`k0s kubectl delete plan ${name}\`.`,
            }),
        );
}

/**
 * `plans` are the unfinished Plan objects of autopilot, k0s's own upgrade controller. A stopped k0s can cause a
 * deadlock: the Plan waits for that k0s, and pulumi-mke refuses to start k0s until the Plan has finished. So the advice
 * tells the user to start k0s manually.
 */
function versionConflictAdvice(plans: readonly AutopilotPlanObject[]): string {
    const [plan] = plans;
    if (plan === undefined) return "Finish the upgrade, or correct `k0s.version`, and run again.";
    return adviceText([
        "Wait for the plan to finish, then run again.",
        "A stopped k0s can block the plan: start it manually on its host, or cancel the plan from a " +
            `controller: \`k0s kubectl delete plan ${plan.name}\`.`,
        START_REQUIRES_DATA_WARNING,
    ]);
}
