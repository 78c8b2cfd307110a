/**
 * k0s restarts a supervised process that exits every 5 s, indefinitely, and reports itself as healthy meanwhile. So a
 * controller works only if its controller manager, its scheduler and its other processes stay up (safety.md 39).
 */
import { type Drift, otherDrift } from "../../model/drift";
import { listDisabledComponents } from "../../model/machine/flags";
import type { HostFacts, SupervisedProcess } from "../../model/host";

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
