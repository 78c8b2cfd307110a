/**
 * Predicts whether k0s starts with a containerd drop-in. A running k0s tolerates files that it rejects at its next
 * start, so a bad file could reach every node unnoticed. Messages never quote a file, which may hold passwords.
 */
import { allFlagValues, lastFlagValue } from "../../model/flags";
import type { HostFacts } from "../../model/host";
import { isBeforeMinor } from "../../model/k0s-version";
import { type DropInSummary, legacyDropInMessage } from "../../model/upgrade";
import { ownershipMarkerOf } from "../state/identity";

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
    /** False for a syntax error before k0s 1.36, whose parser (go-toml 1.9) tolerates a few kinds of invalid TOML. */
    readonly isCertain: boolean;
}

/**
 * Before 1.36, k0s parses the drop-ins when it starts its containerd (`handleImports` in its source). From 1.36 on, its
 * pre-flight checks parse them and require version 3 (`ValidateConfigFile`), even if it runs no containerd.
 */
export function findDropInProblem(path: string, summary: DropInSummary, k0s: DropInReader): DropInProblem | undefined {
    const { syntaxErrorLine, version } = summary;
    const hasContainerd2 = !isBeforeMinor(k0s.version, 36);
    const hasPreflight = hasContainerd2 && allFlagValues(k0s.flags, "--ignore-pre-flight-checks").at(-1) !== "true";
    const runsContainerd = (lastFlagValue(k0s.flags, "--cri-socket") ?? "") === "";
    if (syntaxErrorLine !== undefined && (hasPreflight || runsContainerd))
        return { what: `${path} is not valid TOML (line ${syntaxErrorLine})`, isCertain: hasContainerd2 };
    if (!hasPreflight) return undefined;
    if (isLegacyDropIn(summary)) return { what: legacyDropInMessage(path), isCertain: true };
    if (version === undefined || version === 3n) return undefined;
    return { what: `${path} must have \`version = 3\` for k0s ${k0s.version}`, isCertain: true };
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
export function blocksOperation({ isCertain }: DropInProblem, { isWrittenToNode, startsK0s }: DropInUse): boolean {
    return isWrittenToNode || (startsK0s && isCertain);
}
