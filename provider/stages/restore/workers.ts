/**
 * The steps of `pulumi-mke restore` that concern workers. After a backup is restored on one controller, the workers may
 * still point at controllers that no longer exist. Each worker is either redirected to the restored controller or
 * removed from the cluster.
 *
 * `HostContext` describes the worker, and `RestoreContext` the restored controller. In both, `target` runs commands on
 * that host.
 */
import { apiServerOf, splitHostPort } from "../../adapters/k0s/api-address";
import { withServer } from "../../adapters/kube/kubeconfig";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { formatList } from "../../basics/text";
import { readCluster } from "../../cluster/cluster-view";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import type { ClusterConnection } from "../../cluster/helper";
import { formerControllerAddresses, type ReachableNode } from "../../decide/backups/plan-restore";
import { findStaleWorkerNodes } from "../../decide/backups/after-restore";
import { normalizeAddress, haveCommonAddress, formatHostPort } from "../../model/addresses";
import { registeredNodeName } from "../../model/host";
import { checkCurrentDropIns } from "../files/drop-ins";
import type { HostContext } from "../operation";
import { loggedStage, nothingToDo } from "../stage";
import { serviceBinaryPath, stagedBinaryPath, stageUpgradeBinary } from "../upgrade/binary";
import { deleteOldRestoreClaims } from "./hosts";
import { type RestoreContext, pollRestoredCluster } from "./restore-context";

const REDIRECT_STAGE = "redirecting the worker";
const DELETE_NODE_STAGE = "deleting the worker's Node";

/** Refuses to restart a worker with a drop-in that k0s rejects. A restore keeps the worker's flags and files. */
export function checkWorkerDropIns(worker: HostContext, { plan, wasAlreadyChanged }: RestoreContext): Promise<void> {
    const isDowngraded = plan.downgradedWorkers.some(({ host }) => host === worker.hostFacts);
    return checkCurrentDropIns(
        { ...worker, wasAlreadyChanged },
        { version: isDowngraded ? plan.version : undefined, flags: worker.hostFacts.units.worker?.args },
    );
}

/**
 * Prepares to downgrade a worker to the backup's k0s version. Places the older binary next to the installed binary.
 * `redirectWorker` moves it into place while k0s is stopped.
 */
export async function stageWorkerDowngrade(
    worker: HostContext,
    { target, inputs, hostFacts, plan }: RestoreContext,
): Promise<void> {
    const { version } = plan;
    const source = { host: target, pathOf: () => inputs.k0s.installPath, version, arch: hostFacts.arch };
    const change = {
        from: worker.hostFacts.binary?.version ?? "",
        to: version,
        binary: serviceBinaryPath(worker),
    };
    const workerK0s = worker.inputs.k0s;
    // If the CPU architectures match, omit the worker's own source for the binary (such as a URL). The binary is then
    // copied from the restored controller.
    const k0s = {
        ...(worker.hostFacts.arch === source.arch ? { installPath: workerK0s.installPath } : workerK0s),
        version,
    };
    await stageUpgradeBinary({ ...worker, inputs: { ...worker.inputs, k0s } }, change, source);
}

async function installStagedBinary(worker: HostContext, { plan }: RestoreContext, deadline: Deadline): Promise<void> {
    if (!plan.downgradedWorkers.some(({ host }) => host === worker.hostFacts)) return;
    const binary = serviceBinaryPath(worker);
    if ((await worker.target.k0sVersion(binary, deadline)) !== plan.version)
        await worker.target.moveFile(stagedBinaryPath(binary), binary, deadline);
}

/**
 * Points the kubelet at the restored API server, restarts k0s, and waits for a Lease renewal. The worker's containers
 * and volumes are unaffected.
 */
export const redirectWorker = loggedStage(
    REDIRECT_STAGE,
    ({ timeouts }) => timeouts.ready,
    async (worker: HostContext, restoration: RestoreContext, deadline: Deadline) => {
        const { target } = worker;
        const { path, server, kubeconfig } = await planRedirect(worker, restoration, deadline);
        await target.service("stop", "worker", deadline);
        await installStagedBinary(worker, restoration, deadline);
        if (kubeconfig !== undefined) await target.writeFile(path, kubeconfig, 0o600, deadline);
        await startAndAwaitKubelet(worker, restoration, deadline);
        // A claim is a file by which restores detect each other. See `writeRestoreClaim` in hosts.ts.
        await deleteOldRestoreClaims(worker, restoration, deadline);
        return server === undefined ? "restarted" : `to ${server}`;
    },
);

/** Changes nothing. `kubeconfig` is the new content of `path`, or undefined if the file stays as it is. */
export async function planRedirect(
    worker: HostContext,
    restoration: RestoreContext,
    deadline: Deadline,
): Promise<{ path: string; server: string | undefined; kubeconfig: string | undefined }> {
    const { target, inputs } = worker;
    const path = `${inputs.dataDir}/kubelet.conf`;
    const server = chooseApiServerUrl(worker, restoration);
    const current = (await target.readFile(path, deadline))?.toString() ?? "";
    const kubeconfig = server === undefined ? current : withServer(current, server);
    if (kubeconfig !== undefined) return { path, server, kubeconfig: kubeconfig === current ? undefined : kubeconfig };
    throw new RefusedError({
        stage: REDIRECT_STAGE,
        host: target.address,
        what: `${path} does not name exactly one server`,
        advice: "Edit that file so that it has one `server:` line, then run the command again.",
    });
}

/** Starts k0s, and waits until the kubelet has a Node and has renewed its Lease in the restored cluster. */
async function startAndAwaitKubelet(
    { target, hostFacts }: HostContext,
    restoration: RestoreContext,
    deadline: Deadline,
): Promise<void> {
    const name = registeredNodeName(hostFacts);
    const advice = `Check \`journalctl -u k0sworker\` on ${target.address}, then run the command again.`;
    const waitOptions = { stage: REDIRECT_STAGE, advice, deadline };
    const readRenewTime = async ({ kube }: ClusterConnection): Promise<string | undefined> =>
        (await kube.lease(NODE_LEASE_NAMESPACE, name))?.renewTime;
    const previousRenewTime = await pollRestoredCluster(restoration, waitOptions, async (cluster) => ({
        done: await readRenewTime(cluster),
    }));
    await target.service("start", "worker", deadline);
    await pollRestoredCluster<true>(restoration, waitOptions, async (cluster) => {
        const hasReconnected =
            (await readRenewTime(cluster)) !== previousRenewTime && (await cluster.kube.node(name)) !== undefined;
        return hasReconnected ? { done: true } : { pendingReason: `the kubelet of ${name} has not renewed its Lease` };
    });
}

/**
 * Returns the worker's new API server URL if the current URL points at an obsolete address, or if the cluster uses
 * k0s's node-local load balancing ("node-local"). Otherwise returns undefined to keep the current URL, which may be the
 * user's load balancer (safety.md 13).
 */
function chooseApiServerUrl(
    { hostFacts: { apiServer = "" } }: HostContext,
    { archive, plan, peerAddress }: RestoreContext,
): string | undefined {
    const { config, apiAccess, externalHost, formerExternalHost = [] } = plan.settings;
    const obsoleteAddresses = [
        formerControllerAddresses(plan).flat(),
        archive.facts.members.map(({ address }) => address),
        formerExternalHost,
    ];
    const currentHostAndPort = apiServer.replace(/^https:\/\/|\/$/g, "");
    const currentHost = normalizeAddress(splitHostPort(currentHostAndPort, 0).host);
    if (apiAccess !== "node-local" && !haveCommonAddress([currentHost], obsoleteAddresses.flat())) return undefined;
    const newServer = { host: externalHost ?? peerAddress, port: apiServerOf(config, peerAddress).port };
    return `https://${formatHostPort(newServer)}`;
}

/**
 * Deletes the stale Node of a worker that the restore has reset, or whose host has no k0s. Must run after k0s is
 * removed from the host. Otherwise the Node's pods could be started elsewhere while they still run on the host.
 */
export const deleteWorkerNode = loggedStage(
    DELETE_NODE_STAGE,
    ({ timeouts }) => timeouts.api,
    async (worker: HostContext, node: ReachableNode, restoration: RestoreContext, deadline: Deadline) => {
        const waitOptions = { stage: DELETE_NODE_STAGE, deadline };
        const deletedNames = await pollRestoredCluster(restoration, waitOptions, async (cluster) => {
            const nodes = findStaleWorkerNodes(
                (await readCluster(cluster, {}, deadline)).nodes,
                node,
                restoration.plan,
            );
            for (const { name, uid } of nodes) await cluster.kube.deleteNode(name, uid);
            return { done: nodes.map(({ name }) => name) };
        });
        await deleteOldRestoreClaims(worker, restoration, deadline);
        return deletedNames.length === 0 ? nothingToDo("it has none") : formatList(deletedNames);
    },
);
