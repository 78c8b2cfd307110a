import type { ProbePaths } from "../adapters/host";
import type { ProbedFacts, ProbeScope } from "../adapters/host/probe";
import type { Deadline } from "../basics/deadline";
import type { HostFacts } from "../model/host";
import type { HostContext } from "./operation";
import { COMMAND_SECONDS, scaledDeadline } from "./timing";

type Host = Pick<HostContext, "target" | "inputs">;

/** Reads the host's current facts, because an operation's `hostFacts` date from before its first change. */
export function reprobe(
    host: Host,
    deadline: Deadline = scaledDeadline(COMMAND_SECONDS, host.inputs),
): Promise<HostFacts> {
    return host.target.probe(pathsOf(host), deadline);
}

/** Reads only one scope of the host's current facts. */
export function reprobeScope<S extends ProbeScope>(
    host: Host,
    scope: S,
    deadline: Deadline = scaledDeadline(COMMAND_SECONDS, host.inputs),
): Promise<ProbedFacts[S]> {
    return host.target.probe(pathsOf(host), deadline, scope);
}

/** The part of `reprobe` that is cheap enough to poll. */
export function readK0sStatus(
    host: Host,
    deadline: Deadline = scaledDeadline(COMMAND_SECONDS, host.inputs),
): Promise<HostFacts["status"]> {
    return host.target.k0sStatus(pathsOf(host), deadline);
}

export function pathsOf({ inputs }: Host): ProbePaths {
    return { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
}
