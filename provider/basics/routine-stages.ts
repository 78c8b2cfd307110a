import type { LogLevel } from "./log-levels";

/** Checks and bookkeeping between the milestones of an operation. */
const ROUTINE: ReadonlySet<string> = new Set([
    "comparing versions",
    "checking the cluster",
    "recording the operation",
    "cordoning",
    "deleting the EtcdMember",
    "deleting the ControlNode",
    "deleting the controller's lease",
    "removing etcd maintenance",
    "cleaning folders",
    "recording the removal",
    "waiting for the MkeRelease",
    "waiting for the add-ons",
]);

const STAGE_LINE = /^(?<name>.+?) …(?<progress> \d+ s so far)?/;

type Write = (line: string, from: LogLevel) => void;

/** Drops the lines of a routine stage unless it warns, fails, or takes long enough to report progress. */
export function withoutRoutineStages(write: Write): Write {
    const slow = new Set<string>();
    return (line, from) => {
        const { name = "", progress } = STAGE_LINE.exec(line)?.groups ?? {};
        if (!ROUTINE.has(name)) return write(line, from);
        const wasSlow = slow.delete(name);
        if (progress !== undefined) slow.add(name);
        if (from === "quiet") write(line, from);
        else if (wasSlow || progress !== undefined) write(line, "normal");
    };
}
