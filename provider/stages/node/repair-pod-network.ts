import { parseRouterConfig } from "../../adapters/k0s/router-config";
import type { PollResult } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import {
    assignedCidrs,
    describeStale,
    missingCidrs,
    podNetworkDrift,
    staleNetwork,
    staleRoutes,
} from "../../decide/host/pod-network";
import type { NodeObject } from "../../model/cluster";
import { type PodNetwork, ROUTER_CONFIG } from "../../model/pod-network";
import { nothingToDo, type Outcome, withWarning } from "../stage";
import type { NodeHost, PodWait } from "./node-host";

/** The controller manager assigns pod CIDRs after the Node has registered. */
export function withPodCidrs(node: NodeObject): PollResult<NodeObject> {
    return assignedCidrs(node).length > 0 ? { done: node } : { seen: `Node ${node.name} has no pod CIDR` };
}

/**
 * A Node that registers again may get new pod CIDRs. Removes the old CIDRs' CNI settings and routes from the host, and
 * restarts the pods with old addresses (safety.md 13). The old CIDRs cannot be restored: the field is immutable, and
 * another Node may have them by now.
 */
export async function repairPodNetwork(host: NodeHost, node: NodeObject, wait: PodWait): Promise<Outcome> {
    const { target, inputs } = host;
    const { podNetwork } = await target.probe(
        { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath },
        wait.deadline,
    );
    const drift = podNetworkDrift(podNetwork, node);
    if (drift.length === 0) return nothingToDo("the host agrees with its Node");
    const [stale, routes] = [staleNetwork(podNetwork, node), staleRoutes(podNetwork, node)];
    if (stale !== undefined) await replaceRanges(host, node, stale, wait);
    if (routes.length > 0) await target.deletePodRoutes(routes, wait.deadline);
    return withWarning(
        `${drift.join("; ")}; ${stale ? "its pods restart with new addresses" : "the route was deleted"}`,
    );
}

async function replaceRanges(
    { target, cluster: { kube } }: NodeHost,
    node: NodeObject,
    stale: PodNetwork,
    { stage, deadline }: PodWait,
): Promise<void> {
    const config = parseRouterConfig((await target.readFile(ROUTER_CONFIG, deadline))?.toString() ?? "");
    if (config === undefined)
        throw new CommandError({
            stage,
            host: target.address,
            what: `${describeStale(stale, node)}, and ${ROUTER_CONFIG} cannot be parsed`,
            advice: "Delete that file and reboot the host, then repeat the command.",
        });

    // kube-router reads its Node only at startup. If its CNI file lacks the new CIDRs, it still announces the old ones.
    // Restart it before correcting the file: after an interruption, only the outdated file tells the next run that the
    // restart is still needed.
    const missing = missingCidrs(config.ranges, node);
    if (missing.length > 0) {
        const routers = (await kube.system.podsOn(node.name)).filter(({ component }) => component === "kube-router");
        for (const { name } of routers) await kube.system.deletePod(name);
    }
    await target.writeFile(ROUTER_CONFIG, config.replacing(stale.ranges, missing), 0o644, deadline);
    await target.releasePodAddresses(config.name, stale.gateways, deadline);
}
