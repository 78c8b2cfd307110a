/** Reads the stored sentences of drift that every controller has. As in drift.ts, a released wording must stay recognised. */
import { REMOVE_UNREACHABLE_ENV } from "./program/intent";

const GHOST = /^etcd member (\S+ at (.+?) \(\w+\)) is dead, and no resource of this stack manages it/;
const CLUSTER_DRIFT = [GHOST, / in the ClusterConfig object differs/, /^an unfinished upgrade left the controllers/];

export function isClusterDrift(message: string): boolean {
    return CLUSTER_DRIFT.some((pattern) => pattern.test(message));
}

/** Undefined for other drift, and for a ghost that only another stack may remove. */
export function parseRemovableGhost(message: string): { label: string; hosts: string[] } | undefined {
    const [, label = "", hosts] = GHOST.exec(message) ?? [];
    return hosts !== undefined && message.includes(REMOVE_UNREACHABLE_ENV)
        ? { label, hosts: hosts.split(", ") }
        : undefined;
}
