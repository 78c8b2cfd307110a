import type { Deadline } from "../basics/deadline";
import type { HostFacts } from "../model/host";
import type { HostContext } from "./operation";
import { commandDeadline } from "./timing";

/** Reads the host's current facts, because an operation's `hostFacts` date from before its first change. */
export function reprobe(
    { target, inputs }: Pick<HostContext, "target" | "inputs">,
    deadline: Deadline = commandDeadline(),
): Promise<HostFacts> {
    return target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, deadline);
}
