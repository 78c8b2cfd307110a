import type { Run } from "./run";

/** True only for the run's first call with this key. */
export function isFirstInRun({ clusterChecks }: Run, ...key: readonly (string | undefined)[]): boolean {
    const isFirst = !clusterChecks.has(key.join(" "));
    clusterChecks.add(key.join(" "));
    return isFirst;
}
