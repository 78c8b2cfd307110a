import { isIP } from "node:net";
import type { HostView } from "../adapters/host";
import { connectKube } from "../adapters/kube/client";
import type { Deadline } from "../basics/deadline";
import type { HostFacts } from "../model/host";
import type { Connection, ControllerAddress } from "../model/inputs";

/**
 * Discovers the other controllers from the API server of `target`, the controller that the operation changes, and
 * assumes that they accept its SSH credentials. Returns an empty list on failure. Used as a last resort if no listed
 * controller responds.
 */
export async function discoverControllersVia(
    target: HostView,
    facts: Pick<HostFacts, "addresses" | "data">,
    connection: Connection,
    deadline: Deadline,
): Promise<readonly ControllerAddress[]> {
    try {
        const kube = await connectKube(target, facts.data.dir, deadline);
        const controlNodes = await kube.controlNodes().finally(() => kube.close());
        const addresses = controlNodes
            .flatMap((controlNode) => controlNode.addresses)
            .filter((address) => isIP(address) !== 0);
        return addresses.filter((host) => !facts.addresses.includes(host)).map((host) => ({ host, connection }));
    } catch {
        return [];
    }
}
