/**
 * A healthy node is removed only once a successor, a new node that replaces it, passes the same health checks
 * (safety.md 31).
 */
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { RefusedError, TimeoutError, unchanged } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { Queues } from "../../basics/queue";
import { shortList } from "../../basics/text";
import { notPassed, reasonsIn, regressions } from "../../decide/state/health";
import { describeFault } from "../../decide/state/system-pods";
import { nodeOf, checkSchedulable, succeededBy } from "../../decide/workloads/successors";
import { shareAddress } from "../../model/addresses";
import type { NodeObject } from "../../model/cluster";
import { type Successor, SUCCESSOR_ANNOTATION } from "../../model/handover";
import { allPassed, CHECK, filterHealth, type NodeHealth, PASSED, POD_CHECK } from "../../model/health";
import { nodeNamed } from "../../model/named";
import { partsOf } from "../../model/owner";
import { redactedLine } from "../../model/secrets";
import type { Operation } from "../operation";
import { nothingToDo, stage } from "../stage";
import { shortHash } from "../workloads/notes";
import { overrideCommand } from "../workloads/overrides";
import { measureNetwork, readSystemFacts, reportedHealth } from "./measure";
import type { Observed } from "./traffic";
import { EVICT_TAINT_ANNOTATION } from "../../decide/host/names";

const STAGE = "checking the new nodes";
/**
 * Milliseconds for which a passed check is reused. The check repeats after the drain, so a removal with nothing to
 * drain would otherwise start a second test pod straight after the first.
 */
const FRESH_FOR = 5000;
/** Milliseconds to wait when the check is repeated, while the old node is out of service. */
const RECHECK_TIMEOUT = 60_000;

/** Serialises the network tests of each Node, because a finishing test deletes all test pods on that Node. */
const probes = new Queues();

type Leaving = Operation & Pick<Observed, "target">;

/**
 * At the end of a join, annotates the Nodes that the new node replaces. For example, if the program swaps pool `blue`
 * for `green`, a retry finds `green` already in the Pulumi state, and without the annotation would mistake the removal
 * of `blue` for a scale-down.
 */
export async function markSucceeded({ cluster, clusterFacts, departures, inputs, kind }: Operation): Promise<void> {
    const { declared } = departures();
    const own = declared.find((one) => one.kind === kind && one.owner === inputs.owner);
    if (own === undefined) return;
    const key = SUCCESSOR_ANNOTATION + shortHash(own.component ?? "");
    for (const { nodeName } of succeededBy(own, clusterFacts, departures())) {
        const node = await cluster.kube.node(nodeName);
        if (node !== undefined && !declared.some(({ owner }) => owner === node.annotations[key]))
            await cluster.kube.annotateNode(nodeName, { [key]: own.owner });
    }
}

/** Waits until one of the successors passes every check that the leaving node passes. */
export const verifySuccessors = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: Leaving, successors: readonly Successor[], limit: Deadline) => {
        const { cluster, inputs, nodeName, progress, accepted = [] } = operation;
        const { successorProvenAt: provenAt } = progress;
        if (provenAt !== undefined && performance.now() - provenAt < FRESH_FOR) return nothingToDo("just checked");
        const wait = { stage: STAGE, deadline: provenAt === undefined ? limit : limit.within(RECHECK_TIMEOUT) };
        let names: string[] = [];
        const poll = async (): Promise<PollResult<string>> => {
            const nodes = await cluster.kube.nodes();
            const old = nodeNamed(nodes, nodeName);
            if (old === undefined) return { done: `Node ${nodeName} no longer exists` };
            const comparison = new Comparison(operation, old);
            const reasons: string[] = [];
            names = [];
            for (const successor of successors) {
                const node = nodeOf(
                    successor,
                    nodes.filter((one) => one !== old),
                );
                const name = node?.name ?? successor.host ?? partsOf(successor.owner).name;
                // `accepted` lists the nodes that the user has exempted with PULUMI_MKE_ACCEPT_DEGRADED.
                if (shareAddress(accepted, [name, successor.host ?? name, ...(node?.addresses ?? [])])) {
                    if (provenAt === undefined)
                        operation.log.warn(`${name} is accepted as it is, and takes over unchecked`);
                    return { done: `${name} is accepted` };
                }
                const own = node === undefined ? [`${name} has no Node`] : await comparison.deficits(node, successor);
                if (own.length === 0) return { done: `${name} can take over` };
                names.push(name);
                reasons.push(...own);
            }
            return { seen: shortList(reasons.map((reason) => redactedLine(reason, inputs))) };
        };
        try {
            const outcome = await waitFor({ ...wait, interval: 2000, maxInterval: 10_000, isReversible: true, poll });
            progress.successorProvenAt = performance.now();
            return outcome;
        } catch (error) {
            throw error instanceof TimeoutError && names.length > 0 ? refusal(operation, names, error) : error;
        }
    },
);

function refusal(operation: Leaving, names: readonly string[], { details }: TimeoutError): RefusedError {
    const [list, { wasAlreadyChanged, progress }] = [shortList(names), operation];
    return new RefusedError({
        stage: STAGE,
        host: operation.inputs.host,
        what: `it stays in the cluster, because the new ${names.length > 1 ? "nodes" : "node"} ${list} cannot do its work yet: ${details.what}`,
        advice: [
            unchanged(wasAlreadyChanged || progress.hostChanged),
            `Fix ${list} and run \`pulumi up --refresh\`, or revert the change.`,
            `To accept ${list} regardless, run ${overrideCommand(operation, names)}.`,
        ],
        topic: "system-pods",
    });
}

/** Compares successors with the leaving node, which is measured only if a successor fails a check. */
class Comparison {
    private oldNetwork: Promise<NodeHealth> | undefined;

    constructor(
        private readonly operation: Leaving,
        private readonly old: NodeObject,
    ) {}

    /** Why the Node cannot take over; empty if it can. */
    async deficits(node: NodeObject, successor: Successor): Promise<string[]> {
        const reported = await this.reportedDeficits(node, successor);
        if (reported.length > 0) return reported;
        const network = notPassed(await this.network(node));
        if (Object.keys(network).length === 0) return [];
        return reasonsIn(regressions(await (this.oldNetwork ??= this.network(this.old)), network));
    }

    private async reportedDeficits(node: NodeObject, successor: Successor): Promise<string[]> {
        const { cluster } = this.operation;
        const facts = await readSystemFacts(cluster, node);
        const failed = notPassed({ ...reportedHealth(facts), ...checkSchedulable(facts.node, successor, false) });
        if (Object.keys(failed).length === 0) return [];
        const old = reportedHealth(await readSystemFacts(cluster, this.old));
        // `drain.evictTaint` may have evicted system pods from the old Node. The successor must still run them.
        const evicted =
            EVICT_TAINT_ANNOTATION in this.old.annotations
                ? filterHealth(old, (_, { status }) => status === "pending")
                : {};
        const required = {
            ...old,
            ...allPassed([CHECK.ready, ...Object.keys(evicted)]),
            ...checkSchedulable(this.old, successor, true),
        };
        const reasons = Object.entries(regressions(required, failed)).map(async ([check, { what = check }]) => {
            if (!check.startsWith(POD_CHECK)) return what;
            const daemonSet = check.slice(POD_CHECK.length);
            const pod = facts.pods.find(({ component }) => component === daemonSet);
            const why = pod ? pod.fault && describeFault(pod.fault) : await this.schedulerMessage(daemonSet);
            return why === undefined ? what : `${what} (${why})`;
        });
        return Promise.all(reasons);
    }

    /** `daemonSet`: `namespace/name`, or only the name in kube-system. */
    private async schedulerMessage(daemonSet: string): Promise<string | undefined> {
        const [name, namespace = "kube-system"] = daemonSet.split("/").reverse();
        const pods = await optional(this.operation.cluster.kube.workloads.podsIn(namespace, []));
        return pods?.find(({ owner, state }) => state === "unschedulable" && owner?.name === name)?.problem;
    }

    /** Tests a Node's pod network. The leaving node's host may serve as a source of the test connections. */
    private async network(node: NodeObject): Promise<NodeHealth> {
        const { cluster, clusterFacts, target, hostOf } = this.operation;
        const observed: Observed = {
            cluster,
            clusterFacts,
            nodeName: node.name,
            hostOf: (peer) => (peer.name === this.old.name ? target : hostOf?.(peer)),
        };
        // Use a separate deadline. If the test on the old Node failed only for lack of time, the successor would
        // wrongly be excused from passing it.
        const measure = (): Promise<NodeHealth> =>
            measureNetwork(observed, node, { stage: STAGE, deadline: Deadline.after(RECHECK_TIMEOUT) });
        const health = await probes.run(node.uid, 1, () => undefined, measure);
        // If the test pod has no address, inbound traffic was not tested and must not count as passed.
        const { [CHECK.address]: address = PASSED } = health;
        return { ...(address.status !== "ok" && { [CHECK.inbound]: address }), ...health };
    }
}
