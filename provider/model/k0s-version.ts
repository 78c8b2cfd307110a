/** The oldest k0s that is installed on a new node (MKE 4.1). Existing nodes of older versions are still managed. */
const OLDEST_MINOR = 32;

/**
 * Workers of this release decode the join token at every start (k0s#7202), so the token cannot be overwritten with a
 * placeholder after the join.
 */
export const NEEDS_TOKEN_AT_START = "v1.35.1+k0s.0";

export function minorOf(version: string): Readonly<Record<"major" | "minor" | "patch", number>> | undefined {
    const parts = /^v?(\d+)\.(\d+)\.(\d*)/.exec(version);
    return parts === null ? undefined : { major: Number(parts[1]), minor: Number(parts[2]), patch: Number(parts[3]) };
}

/** Whether the version precedes `1.<minor>`. False if it cannot be parsed. */
export function isBeforeMinor(version: string, minor: number): boolean {
    const own = minorOf(version);
    return own !== undefined && (own.major < 1 || (own.major === 1 && own.minor < minor));
}

/** Whether a change of version reaches `1.<minor>` from an earlier minor version. */
export function crossesMinor(from: string, to: string, minor: number): boolean {
    return isBeforeMinor(from, minor) && !isBeforeMinor(to, minor);
}

/** How many minor versions `version` is older than `other`. 0 if either cannot be parsed. */
export function minorsBehind(version: string, other: string): number {
    const [own, theirs] = [minorOf(version), minorOf(other)];
    return own === undefined || theirs === undefined ? 0 : theirs.minor - own.minor;
}

/** Why this version cannot be installed, or undefined if it can. */
export function unsupportedVersion(version: string): string | undefined {
    if (!isBeforeMinor(version, OLDEST_MINOR)) return undefined;
    return `k0s ${version} would be installed, and new nodes need 1.${OLDEST_MINOR} or newer`;
}

/** Why the version does not identify a release, or undefined if it does. */
export function incompleteVersion(version: unknown): string | undefined {
    if (typeof version !== "string" || !/^v\d[^+]*$/.test(version)) return undefined;
    return `must name the k0s build, such as ${version}+k0s.0`;
}

/** Negative if `one` is older. Unlike in semver, the build counts: `+k0s.1` follows `+k0s.0`. */
export function compareVersions(one: string, other: string): number {
    const [a, b] = [versionParts(one), versionParts(other)];
    const byNumbers = (x: string, y: string): number => x.localeCompare(y, "en", { numeric: true });
    const releaseLast = Number(a.prerelease === "") - Number(b.prerelease === "");
    return (
        byNumbers(a.core, b.core) || releaseLast || byNumbers(a.prerelease, b.prerelease) || byNumbers(a.build, b.build)
    );
}

function versionParts(version: string): Record<"core" | "prerelease" | "build", string> {
    const [, core = "", prerelease = "", build = ""] = /^v?([^-+]*)([^+]*)(.*)$/.exec(version) ?? [];
    return { core, prerelease, build };
}

/** Compares major, minor and patch. The kubelet of k0s `v1.36.3+k0s.1` reports `v1.36.3+k0s`. */
export function isSameKubernetes(one: string, other: string): boolean {
    return versionParts(one).core === versionParts(other).core;
}

export function isOlder(one: string, other: string): boolean {
    return compareVersions(one, other) < 0;
}
