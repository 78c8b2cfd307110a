/** The deliberate provider bugs that `--planted` must detect. */
import type { Patch } from "../../engine/simulated-process";
import type { Glitch } from "./trial";

export interface PlantedBug {
    readonly title: string;
    readonly patches: readonly Patch[];
    readonly situation: string;
    readonly glitch: Omit<Glitch, "at">;
    /** Selects the requests at which the glitch is tried. */
    readonly at: RegExp;
    readonly violation: RegExp;
}

export const PLANTED_BUGS: readonly PlantedBug[] = [];
