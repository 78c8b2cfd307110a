import type { Resource } from "@pulumi/pulumi";
import { MkeControllerNode, MkeControlPlane, MkeWorkerNode, MkeWorkerPool } from "pulumi-mke";
import type { Cluster } from "./cluster";

/** How a program declares its nodes: as plain resources, or as components whose `hosts` is a list or a record. */
export const FORMS = ["plain", "list", "record"] as const;

/** A user's program, reduced to what the soak edits. */
export class Inventory {
    onUnreachable: "fail" | "remove-from-cluster" = "fail";
    /** Further inputs of the components. */
    readonly plane: Record<string, unknown> = {};
    readonly pool: Record<string, unknown> = {};
    /** Precedes the names of the components. */
    prefix = "";
    /** Machines by their keys in the program. A key outlives its machine. */
    private readonly slots = new Map<string, string>();
    private keys = 0;

    constructor(
        private readonly cluster: Cluster,
        readonly form: (typeof FORMS)[number],
    ) {
        for (const name of cluster.running) this.add(name);
    }

    get machines(): string[] {
        return [...this.slots.values()];
    }

    add(machine: string): void {
        this.keys += 1;
        this.slots.set(`n${this.keys}`, machine);
    }

    /** Without a successor, the machine's entry is deleted. */
    replace(machine: string, successor: string | undefined): void {
        const [key = ""] = [...this.slots].find(([, name]) => name === machine) ?? [];
        if (successor === undefined) this.slots.delete(key);
        else this.slots.set(key, successor);
    }

    /** Registers the resources and returns the nodes. */
    declare(): Resource[] {
        const { sim, ofNode, ofController } = this.cluster;
        const [controllers, workers] = [this.hosts("c"), this.hosts("w")];
        const connection = sim.connectionArgs("c1");
        const shared = { connection, drain: { timeout: 30 }, onUnreachable: this.onUnreachable, ...ofNode };
        if (this.form === "plain") {
            const args = { ...shared, cluster: { controllers: Object.values(controllers), connection } };
            return [
                ...Object.entries(controllers).map(
                    ([key, host]) => new MkeControllerNode(key, { ...args, ...ofController, host }),
                ),
                ...Object.entries(workers).map(([key, host]) => new MkeWorkerNode(key, { ...args, host })),
            ];
        }
        const isList = this.form === "list";
        const plane = new MkeControlPlane(`${this.prefix}plane`, {
            ...shared,
            ...ofController,
            ...this.plane,
            hosts: isList ? Object.values(controllers) : controllers,
        });
        const pool = new MkeWorkerPool(`${this.prefix}pool`, {
            ...shared,
            ...this.pool,
            cluster: plane.cluster,
            hosts: isList ? Object.values(workers) : workers,
        });
        return [...Object.values(plane.nodes), ...Object.values(pool.nodes)];
    }

    private hosts(prefix: "c" | "w"): Record<string, string> {
        const own = [...this.slots].filter(([, name]) => name.startsWith(prefix));
        return Object.fromEntries(own.map(([key, name]) => [key, this.cluster.hostOf(name)]));
    }
}
