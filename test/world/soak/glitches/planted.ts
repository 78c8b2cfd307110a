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

export const PLANTED_BUGS: readonly PlantedBug[] = [
    {
        title: "a broken node's volume needs no permission",
        patches: [
            { file: "decide/workloads/protection", from: "loss.volume?.isLocal === true", to: "!isRescue && $&" },
        ],
        situation: "volume",
        glitch: { name: "not-ready", seconds: 105, host: "w1" },
        at: /./,
        violation: /erased w1 with the volume/,
    },
    {
        title: "one sample loosens a check",
        patches: [{ file: "decide/health/glitches", from: /GLITCH_MS = 30_?000/, to: "GLITCH_MS = 1" }],
        situation: "successor-daemon-set",
        glitch: { name: "pods-unready", seconds: 10, host: "w1" },
        at: /^ssh w1 probe$/,
        violation: /removed w1, which the run without the glitch keeps/,
    },
    {
        title: "no failed read is repeated",
        patches: [{ file: "basics/errors", from: /function isTransient\(.*\) \{/, to: "$& return false;" }],
        situation: "drop-controller",
        glitch: { name: "500" },
        at: /GET .*\/plans$/,
        violation: /one failed read changed the result/,
    },
];
