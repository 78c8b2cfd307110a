import { type RawObject, isMissing, objectOrEmpty, UNKNOWN } from "../raw-object";
import { isBeforeMinor, minorsBehind, parseVersion } from "./k0s-version";

/** An older kubelet resets its pods' readiness when it restarts. */
const FIRST_MINOR_KEEPING_READINESS = 35;

/**
 * True if an upgrade needs no drain, provided that containerd keeps its minor version, which only the binaries show.
 * `declaredDrain` is the program's `drain` without defaults, because the state does not tell an explicit `enabled: true`
 * from the default. It is undefined if the program is not known.
 */
export function mayUpgradeUndrained(
    { from, to }: Readonly<Record<"from" | "to", string>>,
    { drain, hooks }: { readonly drain?: unknown; readonly hooks?: unknown },
    declaredDrain: RawObject | undefined,
): boolean {
    if (declaredDrain === undefined || !isMissing(declaredDrain["enabled"])) return false;
    if (drain === UNKNOWN || hooks === UNKNOWN) return false;
    const { beforeStop = [] } = objectOrEmpty(hooks);
    const hasStopHook = !Array.isArray(beforeStop) || beforeStop.length > 0;
    if (hasStopHook || objectOrEmpty(drain)["evictTaint"] !== undefined) return false;
    return haveSameMinor(from, to) && !isBeforeMinor(from, FIRST_MINOR_KEEPING_READINESS);
}

/** False if either version cannot be parsed. */
export function haveSameMinor(version: string, other: string): boolean {
    const major = parseVersion(version)?.major;
    return major !== undefined && major === parseVersion(other)?.major && minorsBehind(version, other) === 0;
}
