/** The stages of a restore that concern workers. */
import { apiServerOf, splitHostPort } from "../../adapters/k0s/api-address";
import { withServer } from "../../adapters/kube/kubeconfig";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { NODE_LEASES, readCluster } from "../../cluster/cluster-view";
import type { ClusterConnection } from "../../cluster/helper";
import { formerAddresses, type ProbedNode } from "../../decide/plans/plan-restore";
import { nodesOfWorker } from "../../decide/state/after-restore";
import { normalAddress, shareAddress, withPort } from "../../model/addresses";
import { registeredName } from "../../model/host";
import type { Machine } from "../operation";
import { milestone, nothingToDo } from "../stage";
import { binaryOf, stagedPath, stageUpgrade } from "../upgrade/binary";
import { dropOldClaims } from "./hosts";
import { CHECK_CONTROLLER, type Restoration, untilDone } from "./restoration";

const REDIRECTING = "redirecting the worker";
const DELETING = "deleting the worker's Node";

/**
 * Prepares a worker's return to the backup's k0s version by placing that binary next to the current one. It is copied
 * from the restored controller if their architectures match.
 */
export async function stageRevert(worker: Machine, { target, inputs, hostFacts, plan }: Restoration): Promise<void> {
    const { version } = plan;
    const source = { host: target, path: inputs.k0s.installPath, version, arch: hostFacts.arch };
    const change = { from: worker.hostFacts.binary?.version ?? "", to: version, binary: binaryOf(worker) };
    const own = worker.inputs.k0s;
    const k0s = { ...(worker.hostFacts.arch === source.arch ? { installPath: own.installPath } : own), version };
    await stageUpgrade({ ...worker, inputs: { ...worker.inputs, k0s } }, change, source);
}

async function installStagedBinary(worker: Machine, { plan }: Restoration, deadline: Deadline): Promise<void> {
    if (!plan.revertedWorkers.some(({ host }) => host === worker.hostFacts)) return;
    const binary = binaryOf(worker);
    if ((await worker.target.k0sVersion(binary, deadline)) !== plan.version)
        await worker.target.moveFile(stagedPath(binary), binary, deadline);
}

/**
 * Points the kubelet at the restored API server, restarts k0s, and waits for a Lease renewal. The worker's containers
 * and volumes are unaffected.
 */
export const redirectWorker = milestone(
    REDIRECTING,
    ({ timeouts }) => timeouts.ready,
    async (worker: Machine, restoration: Restoration, deadline: Deadline) => {
        const { target, inputs, hostFacts } = worker;
        const path = `${inputs.dataDir}/kubelet.conf`;
        const server = newServerFor(worker, restoration);
        const current = (await target.readFile(path, deadline))?.toString() ?? "";
        const kubeconfig = server === undefined ? current : withServer(current, server);
        if (kubeconfig === undefined)
            throw new RefusedError({
                stage: REDIRECTING,
                host: target.address,
                what: `${path} does not name exactly one server`,
            });
        await target.service("stop", "worker", deadline);
        await installStagedBinary(worker, restoration, deadline);
        if (kubeconfig !== current) await target.writeFile(path, kubeconfig, 0o600, deadline);

        const name = registeredName(hostFacts);
        const advice = `Check \`journalctl -u k0sworker\` on ${target.address}, then run the command again.`;
        const waiting = { stage: REDIRECTING, advice, deadline };
        const renewTime = async ({ kube }: ClusterConnection): Promise<string | undefined> =>
            (await kube.lease(NODE_LEASES, name))?.renewTime;
        const before = await untilDone(restoration, waiting, async (cluster) => ({ done: await renewTime(cluster) }));
        await target.service("start", "worker", deadline);
        await untilDone<true>(restoration, waiting, async (cluster) => {
            const isBack = (await renewTime(cluster)) !== before && (await cluster.kube.node(name)) !== undefined;
            return isBack ? { done: true } : { seen: `the kubelet of ${name} has not renewed its Lease` };
        });
        await dropOldClaims(worker, restoration, deadline);
        return server === undefined ? "restarted" : `to ${server}`;
    },
);

/**
 * The worker's new API server URL. Undefined if it keeps its current one, which may be the user's load balancer
 * (safety.md 13).
 */
function newServerFor(
    { hostFacts: { apiServer = "" } }: Machine,
    { archive, plan, peerAddress }: Restoration,
): string | undefined {
    const { config, apiAccess, externalHost, formerExternalHost = [] } = plan.settings;
    const former = [
        formerAddresses(plan).flat(),
        archive.facts.members.map(({ address }) => address),
        formerExternalHost,
    ];
    const current = normalAddress(splitHostPort(apiServer.replace(/^https:\/\/|\/$/g, ""), 0).host);
    if (apiAccess !== "node-local" && !shareAddress([current], former.flat())) return undefined;
    return `https://${withPort({ host: externalHost ?? peerAddress, port: apiServerOf(config, peerAddress).port })}`;
}

/**
 * Must run after k0s is removed from the host. Otherwise the Node's pods could be started elsewhere while they still
 * run on the host.
 */
export const deleteWorkerNode = milestone(
    DELETING,
    ({ timeouts }) => timeouts.api,
    async (worker: Machine, node: ProbedNode, restoration: Restoration, deadline: Deadline) => {
        const waiting = { stage: DELETING, advice: CHECK_CONTROLLER, deadline };
        const deleted = await untilDone(restoration, waiting, async (cluster) => {
            const nodes = nodesOfWorker((await readCluster(cluster, {}, deadline)).nodes, node, restoration.plan);
            for (const { name, uid } of nodes) await cluster.kube.deleteNode(name, uid);
            return { done: nodes.map(({ name }) => name) };
        });
        await dropOldClaims(worker, restoration, deadline);
        return deleted.length === 0 ? nothingToDo("it has none") : deleted.join(", ");
    },
);
