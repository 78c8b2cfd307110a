/** The oldest k0s that is installed on a new node (MKE 4.1). Existing nodes of older versions are still managed. */
const MIN_INSTALLABLE_MINOR = 32;

/**
 * Workers of this release decode the join token at every start (k0s#7202), so the token cannot be overwritten with a
 * placeholder after the join.
 */
export const VERSION_REQUIRING_JOIN_TOKEN = "v1.35.1+k0s.0";

export function parseVersion(version: string): Readonly<Record<"major" | "minor" | "patch", number>> | undefined {
    const parts = /^v?(\d+)\.(\d+)\.(\d*)/.exec(version);
    return parts === null ? undefined : { major: Number(parts[1]), minor: Number(parts[2]), patch: Number(parts[3]) };
}

/** Whether the version precedes `1.<minor>`. False if it cannot be parsed. */
export function isBeforeMinor(version: string, minor: number): boolean {
    const parsed = parseVersion(version);
    return parsed !== undefined && (parsed.major < 1 || (parsed.major === 1 && parsed.minor < minor));
}

/** Whether a change of version reaches `1.<minor>` from an earlier minor version. */
export function crossesMinor(from: string, to: string, minor: number): boolean {
    return isBeforeMinor(from, minor) && !isBeforeMinor(to, minor);
}

/** How many minor versions `version` is older than `other`. 0 if either cannot be parsed. */
export function minorsBehind(version: string, other: string): number {
    const [parsed, parsedOther] = [parseVersion(version), parseVersion(other)];
    return parsed === undefined || parsedOther === undefined ? 0 : parsedOther.minor - parsed.minor;
}

/** Why this version cannot be installed, or undefined if it can. */
export function describeUnsupportedVersion(version: string): string | undefined {
    if (!isBeforeMinor(version, MIN_INSTALLABLE_MINOR)) return undefined;
    return `k0s ${version} would be installed, and new nodes need 1.${MIN_INSTALLABLE_MINOR} or newer`;
}

/** Why the version does not identify a release, or undefined if it does. */
export function describeIncompleteVersion(version: unknown): string | undefined {
    if (typeof version !== "string" || !/^v\d[^+]*$/.test(version)) return undefined;
    return `must name the k0s build, such as ${version}+k0s.0`;
}

/** Negative if `version` is older. Unlike in semver, the build counts: `+k0s.1` follows `+k0s.0`. */
export function compareVersions(version: string, other: string): number {
    const [a, b] = [splitVersion(version), splitVersion(other)];
    const prereleaseOrder = Number(a.prerelease === "") - Number(b.prerelease === "");
    return (
        compareNumeric(a.core, b.core) ||
        prereleaseOrder ||
        compareNumeric(a.prerelease, b.prerelease) ||
        compareNumeric(a.build, b.build)
    );
}

/** Created once, because `localeCompare` with options creates a collator for every call. */
let numericCollator: Intl.Collator | undefined;

function compareNumeric(text: string, other: string): number {
    if (text === other) return 0;
    numericCollator ??= new Intl.Collator("en", { numeric: true });
    return numericCollator.compare(text, other);
}

function splitVersion(version: string): Record<"core" | "prerelease" | "build", string> {
    const [, core = "", prerelease = "", build = ""] = /^v?([^-+]*)([^+]*)(.*)$/.exec(version) ?? [];
    return { core, prerelease, build };
}

/** Compares major, minor and patch. The kubelet of k0s `v1.36.3+k0s.1` reports `v1.36.3+k0s`. */
export function isSameKubernetesVersion(version: string, other: string): boolean {
    return splitVersion(version).core === splitVersion(other).core;
}

export function isOlder(version: string, other: string): boolean {
    return compareVersions(version, other) < 0;
}
