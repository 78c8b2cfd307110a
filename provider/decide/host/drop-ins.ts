/**
 * Predicts whether k0s starts with a containerd drop-in. A running k0s tolerates files that it rejects at its next
 * start, so a bad file could reach every node unnoticed. Messages never quote a file, which may hold passwords.
 */
import { lastFlagValue, isFlagEnabled } from "../../model/machine/flags";
import type { HostFacts } from "../../model/host";
import { isBeforeMinor } from "../../model/versions/k0s-version";
import { type DropInSummary, legacyDropInMessage } from "../../model/versions/upgrade";
import { ownershipMarkerOf } from "../identity/identity";

/** The host's drop-ins that pulumi-mke did not create, and therefore neither overwrites nor deletes. */
export function unmanagedDropInsOf(host: HostFacts): string[] {
    const createdPaths = ownershipMarkerOf(host)?.put?.files ?? [];
    return (host.dropIns ?? []).filter((path) => !createdPaths.includes(path));
}

/** The k0s that will read the drop-in. */
export interface DropInReader {
    readonly version: string;
    readonly flags: readonly string[];
}

export interface DropInProblem {
    readonly what: string;
    /**
     * False before k0s 1.36, whose parser (go-toml 1.9) tolerates a few kinds of invalid TOML, and which merges some
     * drop-ins before containerd reads them.
     */
    readonly isCertain: boolean;
    /** k0s and containerd start, but the file may have no effect. */
    readonly isIgnored?: true;
}

/**
 * Before 1.36, k0s parses the drop-ins when it starts its containerd (`handleImports` in its source). From 1.36 on, its
 * pre-flight checks parse them and require version 3 (`ValidateConfigFile`), even if it runs no containerd.
 */
export function findDropInProblem(path: string, summary: DropInSummary, k0s: DropInReader): DropInProblem | undefined {
    const { syntaxErrorLine, version, lenientSyntax } = summary;
    const hasPreflight = hasContainerd2(k0s) && !isFlagEnabled(k0s.flags, "--ignore-pre-flight-checks");
    if (syntaxErrorLine !== undefined && (hasPreflight || runsContainerd(k0s)))
        return { what: `${path} is not valid TOML (line ${syntaxErrorLine})`, isCertain: hasContainerd2(k0s) };
    if (runsContainerd(k0s)) {
        if (!hasContainerd2(k0s)) return findContainerd1Problem(path, summary);
        if (lenientSyntax !== undefined)
            return { what: `${path} has ${lenientSyntax}, which containerd rejects`, isCertain: true };
    }
    if (!hasPreflight) return undefined;
    if (isLegacyDropIn(summary)) return { what: legacyDropInMessage(path), isCertain: true };
    if (version === undefined || version === 3n) return undefined;
    return { what: `${path} must have \`version = 3\` for k0s ${k0s.version}`, isCertain: true };
}

/**
 * containerd 1.7 rejects a version above 2, but checks only the version of its last import. That import is the file
 * into which k0s merges the drop-ins that configure the CRI plugin of containerd 1.
 */
function findContainerd1Problem(
    path: string,
    { version, hasLegacyCriPlugin }: DropInSummary,
): DropInProblem | undefined {
    if (typeof version !== "bigint" || version <= 2n) return undefined;
    if (hasLegacyCriPlugin) return { what: `${path} must have \`version = 2\` before k0s 1.36`, isCertain: false };
    const what = `${path} is in containerd 2 format, so its registry and runtime settings have no effect before k0s 1.36`;
    return { what, isCertain: false, isIgnored: true };
}

/** The problem of a drop-in that the host's own containerd has failed to load. */
export function rejectedByContainerd(path: string, line: number | undefined, k0s: DropInReader): DropInProblem {
    const position = line === undefined ? "" : ` (line ${line})`;
    return {
        what: `containerd cannot load ${path}${position}: check its plugin names and the types of its values`,
        isCertain: hasContainerd2(k0s),
    };
}

export function hasContainerd2({ version }: DropInReader): boolean {
    return !isBeforeMinor(version, 36);
}

export function runsContainerd({ flags }: Pick<DropInReader, "flags">): boolean {
    return (lastFlagValue(flags, "--cri-socket") ?? "") === "";
}

export function isLegacyDropIn({ version, hasLegacyCriPlugin }: DropInSummary): boolean {
    return hasLegacyCriPlugin || version === 1n || version === 2n;
}

export interface DropInUse {
    /** The file is new or changed, and k0s is already installed. */
    readonly isWrittenToNode: boolean;
    readonly startsK0s: boolean;
}

/** Whether the problem refuses an operation. Otherwise it causes a warning. */
export function blocksOperation(
    { isCertain, isIgnored }: DropInProblem,
    { isWrittenToNode, startsK0s }: DropInUse,
): boolean {
    return isIgnored !== true && (isWrittenToNode || (startsK0s && isCertain));
}
