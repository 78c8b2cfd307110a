/**
 * A new worker can be Ready although no other node reaches its pods, as on EC2 with the source/destination check. A
 * NetworkPolicy has the same effect on purpose, so the worker is at fault only if the existing nodes pass the same test,
 * and it replaces none that fails it.
 */
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { GLITCH_MS } from "../../decide/health/glitches";
import { isWorker } from "../../decide/health/other-nodes";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { HEALTH_CHECK, type NodeHealth } from "../../model/checks/health";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { cordonNode } from "../node/drain-node";
import { isHealthWaived, shouldWaitForPods } from "../node/node-host";
import { NETWORK_ADVICE, warnIfCutOff } from "../node/wait-for-pods";
import type { HostOperation } from "../operation";
import { action, loggedStage } from "../stage";
import { overrideAdvice } from "../workloads/overrides";
import { replacesCutOffNode } from "./cut-off-predecessor";
import { listEstablishedNodes } from "./default-deny";
import { measureNetwork } from "./measure";
import { withProbePod } from "./probe-pod";
import { checkTraffic, MAX_SOURCE_HOSTS, type NodeUnderTest } from "./traffic";

const STAGE = "waiting for pod traffic";
/** The value of the cordon's annotation, in place of an operation's ID. */
const CUT_OFF = "cut-off";

/** By Node UID. Joins share a running test, because a test that ends deletes all probe pods on its Node. */
const runningTests = new Map<string, Promise<NodeHealth>>();

/**
 * Follows the wait for a joining Node, also a controller's. Cordons a worker that is cut off, and waits for its traffic. The join
 * lifts that cordon once this has passed, also in a later run.
 */
export const requirePodTraffic = action(
    async (operation: HostOperation) => {
        const { status } = operation.progress.health?.[HEALTH_CHECK.inbound] ?? {};
        const isSuspect = wasCutOff(operation) ? status !== "ok" : status === "failing";
        if (isSuspect && shouldWaitForPods(operation) && !isHealthWaived(operation)) await waitForPodTraffic(operation);
        else warnIfCutOff(operation);
    },
    () => [],
);

const waitForPodTraffic = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, deadline: Deadline) => {
        const { cluster, heldLock, inputs, nodeName } = operation;
        const clusterFacts = { ...operation.clusterFacts, nodes: await cluster.kube.nodes() };
        const node = findNodeByName(clusterFacts.nodes, nodeName);
        const worker = { ...operation, clusterFacts };
        const standsOut = node !== undefined && (wasCutOff(worker) || (await areOthersReachable(worker)));
        if (!standsOut || (await replacesCutOffNode(worker))) {
            warnIfCutOff(worker);
            return;
        }
        await heldLock.assertHeld();
        await cordonNode({ ...worker, id: CUT_OFF });
        const advice = [
            `Node ${nodeName} stays cordoned. Check the host's firewall, ${NETWORK_ADVICE}.`,
            "Then run `pulumi up`, which tests it again.",
            overrideAdvice(operation, "To accept the node as it is"),
        ];
        await withProbePod(cluster, node, (probe) => {
            const poll = async (): Promise<PollResult<undefined>> => {
                await probe.poll();
                const health = await checkTraffic({ ...worker, target: undefined }, probe.address);
                const { status, what = "no other node could test them" } = health[HEALTH_CHECK.inbound] ?? {};
                const pendingReason = `its pods are cut off, although those of the existing nodes are not: ${what}`;
                return status === "ok" ? { done: undefined } : { pendingReason };
            };
            const wait = { stage: STAGE, host: inputs.host, deadline, interval: 2000, maxInterval: 5000 };
            // Ctrl-C leaves the worker as a timeout does: cordoned, for the next run to test.
            return waitFor({ ...wait, advice, concern: "system-pods", poll, isReversible: true });
        });
    },
    { retriesApi: true },
);

/** An earlier run has found the fault, so a test without a result no longer suffices. */
function wasCutOff({ clusterFacts, nodeName }: HostOperation): boolean {
    return findNodeByName(clusterFacts.nodes, nodeName)?.annotations[CORDON_ANNOTATION] === CUT_OFF;
}

/** Tests a few existing Nodes, and returns whether most of them pass. A single broken one then excuses nothing. */
async function areOthersReachable(worker: HostOperation): Promise<boolean> {
    const established = listEstablishedNodes(worker);
    // A firewall may keep all controllers' pods from the workers on purpose, so a controller is compared with its like.
    const peers = established.filter((node) => worker.kind === "worker" || !isWorker(node, worker.clusterFacts));
    const nodes = (peers.length > 0 ? peers : established).slice(0, MAX_SOURCE_HOSTS);
    const results = await Promise.all(nodes.map((node) => testExistingNode(worker, node)));
    const count = (status: string): number =>
        results.filter((health) => health[HEALTH_CHECK.inbound]?.status === status).length;
    return count("ok") > count("failing");
}

/** The new worker's host is a source too, because the existing Node may have no other peer. */
function testExistingNode(worker: HostOperation, node: NodeObject): Promise<NodeHealth> {
    const subject: NodeUnderTest = {
        cluster: worker.cluster,
        clusterFacts: worker.clusterFacts,
        nodeName: node.name,
        hostOf: (peer) => (peer.name === worker.nodeName ? worker.target : worker.hostOf(peer)),
    };
    // A test that ran out of the stage's time would excuse the worker.
    const wait = { stage: STAGE, deadline: Deadline.after(2 * GLITCH_MS) };
    return runningTests.getOrInsertComputed(node.uid, () =>
        measureNetwork(subject, node, wait, GLITCH_MS).finally(() => runningTests.delete(node.uid)),
    );
}
