import type { HostView } from "../adapters/host";
import type { Deadline } from "../basics/deadline";
import type { HelperFacts } from "../model/cluster";
import type { HostFacts } from "../model/host";
import { DEFAULT_K0S_PATH } from "../model/machine/flags";
import { findOtherVersion } from "../model/machine/next-start";

/** The binary and arguments of the controller's service. */
export function serviceCommandOf(facts: HostFacts, runningVersion: string): Pick<HelperFacts, "k0sPath" | "args"> {
    const [binaryPath = facts.binary?.path ?? "k0s", ...args] = facts.units.controller?.args ?? [];
    const { pid, faults = [] } = facts.nextStart ?? {};
    const isOther = findOtherVersion(facts.nextStart, facts.marker?.operation?.kind, [runningVersion]) !== undefined;
    const usesProcess = pid !== undefined && (isOther || faults.some(({ kind }) => kind === "binary-missing"));
    return { k0sPath: usesProcess ? `/proc/${pid}/exe` : binaryPath, args };
}

/** A path in /proc ends with its process, and a worker's operation does not keep the helper from restarting. */
export async function locateBinary(host: HostView, known: HelperFacts, deadline: Deadline): Promise<string> {
    if (!known.k0sPath.startsWith("/proc/")) return known.k0sPath;
    const facts = await host.probe({ dataDir: known.dataDir, k0sPath: DEFAULT_K0S_PATH }, deadline);
    return serviceCommandOf(facts, known.k0sVersion).k0sPath;
}
