import { apiAccessOf, apiServerOf, type HostPort } from "../../adapters/k0s/api-address";
import { withServer } from "../../adapters/kube/kubeconfig";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { removedIn } from "../../cluster/removed-controllers";
import { shareAddress, withPort } from "../../model/addresses";
import type { HostOperation } from "../operation";
import { answer, milestone, nothingToDo } from "../stage";

const STAGE = "redirecting the kubelet";

/**
 * Points a worker whose API server (`lost`) is gone at the server that a new worker would get, and returns whether it
 * did. k0s is stopped first and left stopped, so that an interrupted run never leaves it running with the old address.
 *
 * Only a controller's address is replaced: any other may be the user's load balancer. `listedBefore` is the previous
 * `cluster.controllers` input. It may include a virtual IP, so its addresses are replaced only if they are unreachable.
 */
export const redirectKubelet = milestone(
    STAGE,
    ({ timeouts }) => timeouts.stop,
    async (operation: HostOperation, lost: HostPort, listedBefore: readonly string[], deadline: Deadline) => {
        const { target, held } = operation;
        const redirect = await planRedirect(operation, lost, listedBefore, deadline);
        if (redirect === undefined) return answer(false, nothingToDo(`${withPort(lost)} accepts connections`));
        const { path, kubeconfig, server } = redirect;
        await held.assertHeld();
        await target.service("stop", "worker", deadline);
        await target.writeFile(path, kubeconfig, 0o600, deadline);
        return answer(true, `to ${server}`);
    },
);

/** Returns the new kubeconfig, or undefined if the kubelet keeps its server. Changes nothing. */
export async function planRedirect(
    operation: HostOperation,
    lost: HostPort,
    listedBefore: readonly string[],
    deadline: Deadline,
): Promise<Readonly<Record<"path" | "kubeconfig" | "server", string>> | undefined> {
    const { target, cluster, inputs } = operation;
    if (!shareAddress([lost.host], await replaceableAddresses(operation))) {
        const isOpen = (await target.reach(lost.host, lost.port, deadline)) === "open";
        if (isOpen) return undefined;
        // With node-local load balancing, the address cannot be an external load balancer: k0s does not support both
        // together.
        if (!shareAddress([lost.host], listedBefore) && apiAccessOf(cluster.config) !== "node-local")
            throw refusal(operation, lost, "it is not a known controller and may be a load balancer");
    }
    const next = apiServerOf(cluster.config, cluster.helper.address);
    if (shareAddress([next.host], [lost.host])) throw refusal(operation, lost, "it is spec.api.externalAddress");

    const path = `${inputs.dataDir}/kubelet.conf`;
    const server = `https://${withPort(next)}`;
    const kubeconfig = withServer((await target.readFile(path, deadline))?.toString() ?? "", server);
    if (kubeconfig === undefined) throw refusal(operation, lost, `${path} does not name exactly one server`);
    return { path, kubeconfig, server };
}

/** Addresses of etcd members and of removed controllers. Not `controllerAddresses`, which may include a floating IP. */
async function replaceableAddresses({ cluster, clusterFacts }: HostOperation): Promise<string[]> {
    const removed = removedIn(await cluster.kube.clusterAnnotations());
    return [
        ...clusterFacts.members.flatMap(({ peerHosts }) => peerHosts),
        ...removed.flatMap(({ addresses }) => addresses),
    ];
}

function refusal({ target, inputs }: HostOperation, lost: HostPort, reason: string): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `the kubelet's API server ${withPort(lost)} is unavailable, and was not replaced because ${reason}`,
        advice:
            `Restore that address, or set \`server:\` in ${inputs.dataDir}/kubelet.conf to a healthy controller and run ` +
            "`systemctl restart k0sworker` on the worker. Then run `pulumi up` again.",
        topic: "stranded-workers",
    });
}
