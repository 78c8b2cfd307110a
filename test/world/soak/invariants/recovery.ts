/** One plain `up` after a failure, Ctrl-C or a kill leaves the cluster as its program declares it. */
import { differences } from "../../engine/convergence";
import { leftovers } from "../../engine/leftovers";
import type { Simulation } from "../../sim";

/** The user runs `up` again this soon, so the locks of a killed run have not expired. */
export const RETRY_SECONDS = 10;

/** The program of the next `up`. `other` reverts the interrupted edit and makes a different one. */
export const REACTIONS = ["retry", "revert", "other"] as const;
export type Reaction = (typeof REACTIONS)[number];

/** Inspects the settled cluster after a successful `up` that declares these machines. */
export function recoveryViolations(sim: Simulation, declared: readonly string[]): string[] {
    return [...differences(sim, declared), ...leftovers(sim, declared)].map((text) => `after one up, ${text}`);
}
