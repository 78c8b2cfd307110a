/** With `defaults: "v1"`, one plain `up` after a failure, Ctrl-C or a kill leaves the cluster as its program declares it. */
import { differences } from "../../engine/convergence";
import { leftovers } from "../../engine/leftovers";
import { markerText, memberAt } from "../../engine/queries";
import type { Stack } from "../../engine/stack";
import { RESOURCES, type SimHost, type Simulation } from "../../sim";

/** The user runs `up` again this soon, so the locks of a killed run have not expired. */
export const RETRY_SECONDS = 10;

/** The program of the next `up`. `other` reverts the interrupted edit and makes a different one. */
export const REACTIONS = ["retry", "revert", "other"] as const;
export type Reaction = (typeof REACTIONS)[number];

export class Recovery {
    /** Pulumi stores nothing of a killed create, so no resource can remove these nodes if the program drops them. */
    private readonly killedJoins = new Set<SimHost>();

    constructor(
        private readonly sim: Simulation,
        private readonly stack: Stack,
    ) {}

    /** Call this at each kill. */
    noteKill(): void {
        const { state, replaced } = this.stack;
        const storedTokens = [...state.values(), ...replaced.keys()].map(({ outs }) => outs["token"]);
        for (const host of this.sim.hosts) {
            const token = /"token":\s*"([^"]+)"/.exec(markerText(host))?.[1];
            if (token !== undefined && !storedTokens.includes(token)) this.killedJoins.add(host);
        }
    }

    /** Returns the machines that a killed join has left in the cluster, and that the program no longer declares. */
    strays(declared: readonly string[]): SimHost[] {
        const { sim } = this;
        return [...this.killedJoins]
            .filter(({ name }) => !declared.includes(name))
            .filter((host) => memberAt(host, sim) ?? sim.cluster.store.get(RESOURCES.nodes, nodeNameOf(host)));
    }

    /** Inspects the settled cluster after a successful `up`, which has logged these lines. */
    violations(declared: readonly string[], log: readonly string[] = []): string[] {
        const { sim } = this;
        const strays = this.strays(declared);
        const warnings = log.filter((line) => line.includes("warning")).join("\n");
        const unreported = strays.filter((host) => !new RegExp(`\\b${nodeNameOf(host)}\\b`).test(warnings));
        return [
            ...unreported.map(({ name }) => `no warning reports that the killed join of ${name} stays in the cluster`),
            ...differences(sim, [...declared, ...strays.map(({ name }) => name)]),
            ...leftovers(sim, declared, strays.map(nodeNameOf)),
        ].map((violation) => `after one up, ${violation}`);
    }
}

function nodeNameOf({ kubeletName, hostName }: SimHost): string {
    return kubeletName ?? hostName;
}
