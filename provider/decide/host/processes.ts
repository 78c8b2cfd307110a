/**
 * k0s restarts a supervised process that exits every 5 s, indefinitely, and reports itself as healthy meanwhile. So a
 * controller works only if its controller manager, its scheduler and its other processes stay up (safety.md 39).
 */
import { type Drift, otherDrift } from "../../model/drift";
import { listDisabledComponents } from "../../model/machine/flags";
import type { HostFacts, SupervisedProcess } from "../../model/host";
import type { LoggedExit } from "../../model/settings/write-watch";
import { FATAL_LINE } from "./k0s-log";

/** A process that rejects its flags or its configuration exits sooner than this. */
const STABLE_SECONDS = 5;

/** The names for `--disable-components` that differ from the name of the process. */
const COMPONENT_NAMES: Readonly<Record<string, string>> = {
    konnectivity: "konnectivity-server",
    "k0s-control-api": "control-api",
};

/** The processes that should run on the host, but have exited, have only just started, or are unhealthy. */
export function findFailingProcesses({
    processes = [],
    units,
}: Pick<HostFacts, "processes" | "units">): SupervisedProcess[] {
    if (units.controller === undefined) return [];
    const disabled = listDisabledComponents(units.controller.args);
    return processes
        .filter(({ name }) => !disabled.includes(COMPONENT_NAMES[name] ?? name))
        .filter(({ state, ageSeconds }) => state !== "running" || ageSeconds < STABLE_SECONDS);
}

/** The same sentence for every moment of a crash loop, because it is stored as drift. */
export function describeFailingProcess({ name, state }: SupervisedProcess): string {
    return state === "unhealthy" ? `${name} fails its health check` : `${name} does not stay running`;
}

export function processDrift(host: HostFacts): Drift[] {
    return findFailingProcesses(host).map(describeFailingProcess).map(otherDrift);
}

/** k0s logs this after each exit of a process. Its other messages about an exit differ between versions. */
const RESPAWN_LINE = /msg="respawning in .*\bcomponent=(?<process>etcd|kube-apiserver)\b/;

/** The exits of k0s, etcd and the API server in a part of k0s's log. */
export function listLoggedExits(log: string): LoggedExit[] {
    const lines = log.split("\n").filter((line) => RESPAWN_LINE.test(line) || FATAL_LINE.test(line));
    return lines.map((line, index) => ({
        process: RESPAWN_LINE.exec(line)?.groups?.["process"] ?? "k0s",
        // A fatal line has no timestamp.
        id: `${lines.slice(0, index).filter((earlier) => earlier === line).length} ${line}`,
    }));
}
