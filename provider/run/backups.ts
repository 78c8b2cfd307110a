import type { RunBackups } from "../model/backups";

/** The backups that this run has taken, by cluster ID. */
export class KnownBackups {
    private readonly clusters = new Map<string, RunBackups>();

    of(clusterId: string): RunBackups {
        const backups = this.clusters.get(clusterId) ?? {};
        this.clusters.set(clusterId, backups);
        return backups;
    }
}
