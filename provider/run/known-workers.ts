import type { Bag } from "../model/bag";

/** The state of the workers that Pulumi has shown to this process. In an `up`, it shows them before its final deletes. */
export class KnownWorkers {
    private readonly states = new Map<string, Bag>();

    /** Ignores inputs, which have no machine ID. */
    remember(bag: Bag): void {
        const { role, clusterId, machineId } = bag;
        if (role === "worker" && typeof machineId === "string") this.states.set(keyOf(clusterId, machineId), bag);
    }

    find(clusterId: string, machineId: string): Bag | undefined {
        return this.states.get(keyOf(clusterId, machineId));
    }
}

function keyOf(clusterId: unknown, machineId: string): string {
    return JSON.stringify([clusterId, machineId]);
}
