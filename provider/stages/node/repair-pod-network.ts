import { parseRouterConfig } from "../../adapters/k0s/router-config";
import type { PollResult } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import {
    assignedCidrs,
    describeStaleNetwork,
    missingCidrs,
    podNetworkDrift,
    findStaleNetwork,
    staleRoutes,
} from "../../decide/host/pod-network";
import type { NodeObject } from "../../model/cluster";
import { type PodNetwork, KUBE_ROUTER_CONFIG_PATH } from "../../model/checks/pod-network";
import { nothingToDo, type Outcome, withWarning } from "../stage";
import type { NodeHealthContext, PodWaitOptions } from "./node-host";
import { reprobe } from "../reprobe";

/** The controller manager assigns pod CIDRs after the Node has registered. */
export function checkPodCidrsAssigned(node: NodeObject): PollResult<NodeObject> {
    return assignedCidrs(node).length > 0 ? { done: node } : { pendingReason: `Node ${node.name} has no pod CIDR` };
}

/**
 * A Node that registers again may get new pod CIDRs. Removes the old CIDRs' CNI settings and routes from the host, and
 * restarts the pods with old addresses (safety.md 13). The old CIDRs cannot be restored: the field is immutable, and
 * another Node may have them by now.
 */
export async function repairPodNetwork(
    host: NodeHealthContext,
    node: NodeObject,
    wait: PodWaitOptions,
): Promise<Outcome> {
    const { target, inputs } = host;
    const { podNetwork } = await reprobe({ target, inputs }, wait.deadline);
    const drift = podNetworkDrift(podNetwork, node);
    if (drift.length === 0) return nothingToDo("the host agrees with its Node");
    const outdatedNetwork = findStaleNetwork(podNetwork, node);
    const routes = staleRoutes(podNetwork, node);
    if (outdatedNetwork !== undefined) await replacePodCidrs(host, node, outdatedNetwork, wait);
    if (routes.length > 0) await target.deletePodRoutes(routes, wait.deadline);
    return withWarning(
        `${drift.join("; ")}; ${outdatedNetwork ? "its pods restart with new addresses" : "the route was deleted"}`,
    );
}

async function replacePodCidrs(
    { target, cluster: { kube } }: NodeHealthContext,
    node: NodeObject,
    outdatedNetwork: PodNetwork,
    { stage, deadline }: PodWaitOptions,
): Promise<void> {
    const config = parseRouterConfig((await target.readFile(KUBE_ROUTER_CONFIG_PATH, deadline))?.toString() ?? "");
    if (config === undefined)
        throw new CommandError({
            stage,
            host: target.address,
            what: `${describeStaleNetwork(outdatedNetwork, node)}, and ${KUBE_ROUTER_CONFIG_PATH} cannot be parsed`,
            advice: "Delete that file and reboot the host, then repeat the command.",
        });

    // kube-router reads its Node only at startup. If its CNI file lacks the new CIDRs, it still announces the old ones.
    // Restart it before correcting the file: after an interruption, only the outdated file tells the next run that the
    // restart is still needed.
    const cidrsToAdd = missingCidrs(config.ranges, node);
    if (cidrsToAdd.length > 0) {
        const routers = (await kube.system.podsOn(node.name)).filter(({ component }) => component === "kube-router");
        for (const { name } of routers) await kube.system.deletePod(name);
    }
    await target.writeFile(
        KUBE_ROUTER_CONFIG_PATH,
        config.replaceRanges(outdatedNetwork.ranges, cidrsToAdd),
        0o644,
        deadline,
    );
    await target.releasePodAddresses(config.name, outdatedNetwork.gateways, deadline);
}
