/** Pulumi locks a stack for an update, but not for a preview. Only a renewal tells a running update's lock from a killed one's. */
import type { Kube, LeaseObject } from "../adapters/kube";
import { areInSameStack } from "../model/program/owner";
import { ageInSeconds } from "./acquire-errors";
import { isFree, isHeldByThisProcess, LOCK_NAMESPACE, LOCK_SELECTOR, ownerOfHolder } from "./leases";
import { DEFAULT_TIMING } from "./timing";

/** A holder that is running renews its Lease within this time. */
const RENEWAL_SECONDS = DEFAULT_TIMING.renewIntervalMs / 1000 + 5;

/** The locks that another process of `owner`'s stack has renewed too recently to be taken for dead. */
export function selectRecentLocks(leases: readonly LeaseObject[], owner: string, now: number): LeaseObject[] {
    return leases.filter(
        (lease) =>
            !isFree(lease) &&
            !isHeldByThisProcess(lease) &&
            areInSameStack(ownerOfHolder(lease.holder), owner) &&
            ageInSeconds(lease.renewTime, now) <= RENEWAL_SECONDS,
    );
}

/** Watches the result of `selectRecentLocks` until one is renewed or released, or all are overdue. */
export async function isAnyHolderRunning(kube: Kube, recent: readonly LeaseObject[]): Promise<boolean> {
    const { clock, pollIntervalMs } = DEFAULT_TIMING;
    const seconds = Math.max(...recent.map(({ renewTime }) => RENEWAL_SECONDS - ageInSeconds(renewTime, kube.now())));
    const end = clock.monotonic() + seconds * 1000;
    while (clock.monotonic() < end) {
        const current = new Set((await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR)).map(versionOf));
        if (recent.some((lease) => !current.has(versionOf(lease)))) return true;
        await clock.sleep(pollIntervalMs);
    }
    return false;
}

function versionOf({ name, holder, renewTime }: LeaseObject): string {
    return `${name} ${holder} ${renewTime}`;
}
