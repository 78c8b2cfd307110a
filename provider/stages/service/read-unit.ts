import type { HostView } from "../../adapters/host";
import { type InitSystem, unitPath } from "../../adapters/k0s/unit-file";
import type { Deadline } from "../../basics/deadline";
import type { HostContext } from "../operation";

/** Reads the file of the k0s service. Returns undefined if the service is missing or masked. */
export async function readUnit(
    { target, kind, hostFacts }: Pick<HostContext, "kind" | "hostFacts"> & { readonly target: HostView },
    init: InitSystem,
    deadline: Deadline,
): Promise<string | undefined> {
    // A masked service is a link to /dev/null, which cannot be read as a file.
    if (hostFacts.nextStart?.faults.some((fault) => fault.kind === "unit-masked") === true) return undefined;
    return (await target.readFile(unitPath(init, kind), deadline))?.toString("utf8");
}
