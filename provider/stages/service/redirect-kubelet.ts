/**
 * A worker's kubeconfig names one API server. If w1 joined through controller c1, then w1 may lose access to the API
 * when c1 is removed, even though c2 is healthy. This stage rewrites w1's kubeconfig with the address that a newly
 * joined worker would get.
 *
 * The old address may instead be the user's load balancer, which must not be bypassed. So the address is replaced only
 * in these cases:
 * - The controllers' settings have replaced it, for example with another `spec.api.externalAddress`.
 * - It belongs to an etcd member or to a removed controller.
 * - It is unreachable, and is in `previousControllers`, the previous value of the input `cluster.controllers`. Being
 *   listed is not enough, because that input may include a virtual IP.
 * - It is unreachable, and the cluster uses node-local load balancing.
 */
import { apiAccessOf, apiServerOf, type HostPort } from "../../adapters/k0s/api-address";
import { withServer } from "../../adapters/kube/kubeconfig";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { adviceText, RefusedError } from "../../basics/errors";
import { sampleCertificates } from "../../cluster/external-address";
import { parseRemovedControllers } from "../../cluster/removed-controllers";
import type { StaleApiServer } from "../../decide/repair/repair-plan";
import { haveCommonAddress, formatHostPort, peerAddressesOf } from "../../model/addresses";
import type { HostOperation } from "../operation";
import { stageValue, loggedStage, nothingToDo } from "../stage";
import { hostRefusal } from "../refusal";

const STAGE = "redirecting the kubelet";

/**
 * Replaces `oldServer` in the kubelet's kubeconfig, and returns true if the file was changed. k0s is stopped first and
 * left stopped. Otherwise an interrupted run could leave a corrected file while k0s still uses the old address.
 */
export const redirectKubelet = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.stop,
    async (
        operation: HostOperation,
        oldServer: StaleApiServer,
        previousControllers: readonly string[],
        deadline: Deadline,
    ) => {
        const { target, heldLock } = operation;
        const redirect = await planRedirect(operation, oldServer, previousControllers, deadline);
        if (redirect === undefined)
            return stageValue(false, nothingToDo(`${formatHostPort(oldServer)} accepts connections`));
        const { path, kubeconfig, server } = redirect;
        await heldLock.assertHeld();
        await target.service("stop", "worker", deadline);
        await target.writeFile(path, kubeconfig, 0o600, deadline);
        return stageValue(true, `to ${server}`);
    },
);

/** Returns the new kubeconfig, or undefined if the kubelet keeps its server. Changes nothing. */
export async function planRedirect(
    operation: HostOperation,
    oldServer: StaleApiServer,
    previousControllers: readonly string[],
    deadline: Deadline,
): Promise<Readonly<Record<"path" | "kubeconfig" | "server", string>> | undefined> {
    const { target, cluster, inputs } = operation;
    const { isRetired = false } = oldServer;
    if (!isRetired && !haveCommonAddress([oldServer.host], await readControllerAddresses(operation))) {
        const isReachable = (await target.probePort(oldServer.host, oldServer.port, deadline)) === "open";
        if (isReachable) return undefined;
        // With node-local load balancing, the address cannot be an external load balancer: k0s does not support both
        // together.
        if (!haveCommonAddress([oldServer.host], previousControllers) && apiAccessOf(cluster.config) !== "node-local")
            throw refusalError(operation, oldServer, "it is not a known controller and may be a load balancer");
    }
    // The helper is the controller through which the provider accesses the cluster.
    const newServer = apiServerOf(cluster.config, cluster.helperController.address);
    if (isRetired) await requireReachable(operation, newServer, deadline);
    else if (haveCommonAddress([newServer.host], [oldServer.host]))
        throw refusalError(operation, oldServer, "it is spec.api.externalAddress");

    const path = `${inputs.dataDir}/kubelet.conf`;
    const server = `https://${formatHostPort(newServer)}`;
    const kubeconfig = withServer((await target.readFile(path, deadline))?.toString() ?? "", server);
    if (kubeconfig === undefined) throw refusalError(operation, oldServer, `${path} does not name exactly one server`);
    return { path, kubeconfig, server };
}

/** A firewall may admit the controllers to a new load balancer, but not this worker. */
async function requireReachable(operation: HostOperation, server: HostPort, deadline: Deadline): Promise<void> {
    const { target } = operation;
    // The test is impossible if the worker's sshd forbids forwarding.
    if ((await bestEffort(target.probePort(server.host, server.port, deadline))) === undefined) return;
    if ((await sampleCertificates(target, server)).length > 0) return;
    throw hostRefusal(operation, {
        stage: STAGE,
        what: `the cluster's new address ${formatHostPort(server)} reaches no API server from this worker`,
        advice: "Check its DNS record and firewall rules, then run `pulumi up` again.",
        concern: "stranded-workers",
    });
}

/**
 * The peer addresses of etcd members, and the recorded addresses of removed controllers. Any further IP on a
 * controller's host is excluded, because it may be a floating IP.
 */
async function readControllerAddresses({ cluster, clusterFacts }: HostOperation): Promise<string[]> {
    const removedControllers = parseRemovedControllers(await cluster.kube.clusterAnnotations());
    return [...peerAddressesOf(clusterFacts.members), ...removedControllers.flatMap(({ addresses }) => addresses)];
}

function refusalError({ target, inputs }: HostOperation, oldServer: HostPort, reason: string): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `the kubelet's API server ${formatHostPort(oldServer)} is unavailable, and was not replaced because ${reason}`,
        advice: adviceText([
            "Restore that address, then run `pulumi up` again.",
            `Or first set \`server:\` in ${inputs.dataDir}/kubelet.conf to a healthy controller, and run ` +
                "`systemctl restart k0sworker` on the worker.",
        ]),
        concern: "stranded-workers",
    });
}
