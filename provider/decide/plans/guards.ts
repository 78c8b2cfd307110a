import type { HostFacts } from "../../model/host";
import type { AutopilotPlanObject } from "../../model/mke";
import { type VersionFacts, versionConflicts, unfinishedPlans } from "../host/component-versions";
import { refuse, type Refusal } from "./refusal";
import { START_REQUIRES_DATA_WARNING } from "../../model/start-advice";

/**
 * The facts for the guards: checks that no k0sctl run, upgrade or version mismatch conflicts with an operation. A guard
 * passes if its facts are absent. Callers supply `host` for every plan, and `versions` while they hold the lock.
 */
export interface GuardFacts {
    readonly host?: HostFacts | undefined;
    readonly versions?: VersionFacts;
}

/** Conditions that block every operation, repairs included (safety.md 22). */
const GUARDS: readonly ((facts: GuardFacts) => Refusal | undefined)[] = [
    refuseIfK0sctlLocked,
    refuseConflictingVersions,
];

export function checkGuards(facts: GuardFacts): Refusal | undefined {
    return GUARDS.map((guard) => guard(facts)).find((refusal) => refusal !== undefined);
}

/** The lock expires 30 s after k0sctl last touched it (observed.md 10), so a retry may find it gone. */
function refuseIfK0sctlLocked({ host }: GuardFacts): Refusal | undefined {
    const lock = host?.k0sctlLock;
    if (lock === undefined) return undefined;
    return {
        kind: "refuse",
        what: `k0sctl is running against this host (${lock.holder})`,
        evidence: [],
        topic: "lock-held",
        shouldRecheck: true,
        advice:
            "Wait for k0sctl to finish, or stop it, then run again. Its lock (/run/lock/k0sctl) expires 30 " +
            "s after the last renewal.",
    };
}

function refuseConflictingVersions({ versions }: GuardFacts): Refusal | undefined {
    if (versions === undefined) return undefined;
    const conflicts = versionConflicts(versions);
    if (conflicts.length === 0) return undefined;
    return {
        ...refuse(conflicts.join("; "), [], "version-mismatch"),
        advice: versionConflictAdvice(unfinishedPlans(versions.autopilotPlans)),
    };
}

/**
 * Advises starting a stopped k0s manually, because of a deadlock: an autopilot plan waits for that k0s, and pulumi-mke
 * does not start it while the plan is unfinished.
 */
function versionConflictAdvice(plans: readonly AutopilotPlanObject[]): string {
    const [plan] = plans;
    if (plan === undefined) return "Finish the upgrade, or correct `k0s.version`, and run again.";
    return (
        "Wait for the plan to finish, then run again. A stopped k0s can block the plan: start it manually on its " +
        `host, or cancel the plan from a controller: \`k0s kubectl delete plan ${plan.name}\`. ${START_REQUIRES_DATA_WARNING}`
    );
}
