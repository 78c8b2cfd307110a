/** A healthy node is erased only once its successors can do what it does (safety.md 31). */
import type { HostView } from "../../adapters/host";
import { type Deadline, type Look, waitFor } from "../../basics/deadline";
import { RefusedError, TimeoutError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { shortList } from "../../basics/text";
import { unchanged } from "../../decide/plans/refusal";
import { notPassed, reasonsIn, regressions } from "../../decide/state/health";
import type { NodeObject } from "../../model/cluster";
import {
    CHECK,
    filterHealth,
    type NodeHealth,
    OUTBOUND_CHECK,
    overrideAdvice,
    PASSED,
    POD_CHECK,
    UNPROVEN_ANNOTATION,
    unprovenChecks,
} from "../../model/health";
import { redactedLine } from "../../model/secrets";
import type { PodWait } from "../node/node-host";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { measureNetwork, readSystemFacts, reportedHealth } from "./measure";
import type { Observed } from "./traffic";

const STAGE = "checking the new nodes";

/** A join does not require every check. For example, the cloud controller that initializes a Node may be installed afterwards. */
export async function noteUnproven({ cluster, nodeName }: Observed, health: NodeHealth): Promise<void> {
    const checks = unprovenIn(health);
    if (checks.length > 0) await cluster.kube.annotateNode(nodeName, { [UNPROVEN_ANNOTATION]: checks.join(",") });
}

/** Outbound checks are named after their destinations, so they cannot be compared between nodes. */
function unprovenIn(health: NodeHealth): string[] {
    return Object.keys(notPassed(health)).filter((check) => !check.startsWith(OUTBOUND_CHECK));
}

/** Waits until each successor passes the checks that its join left open and that the leaving node passes. */
export const proveSuccessors = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (
        operation: Operation & Observed,
        leaving: NodeObject,
        successors: readonly NodeObject[],
        deadline: Deadline,
    ) => {
        const { cluster, target, hostOf } = operation;
        const wait = { stage: STAGE, deadline };
        const before = await measure(operation, leaving, successors.flatMap(unprovenChecks), wait);
        const witnessOf = (node: NodeObject): HostView | undefined =>
            node.name === leaving.name ? target : hostOf?.(node);
        for (const node of successors) {
            const open = unprovenChecks(node);
            const required = filterHealth(before, (check, { status }) => status === "ok" && open.includes(check));
            if (Object.keys(required).length === 0) continue;
            await untilProven(operation, { cluster, nodeName: node.name, hostOf: witnessOf }, node, required, wait);
            const rest = open.filter((check) => !(check in required)).join(",");
            await optional(cluster.kube.annotateNode(node.name, { [UNPROVEN_ANNOTATION]: rest || null }));
        }
    },
);

async function untilProven(
    operation: Operation,
    observed: Observed,
    node: NodeObject,
    required: NodeHealth,
    wait: PodWait,
): Promise<void> {
    const look = async (): Promise<Look<true>> => {
        const reasons = reasonsIn(regressions(required, await measure(observed, node, Object.keys(required), wait)));
        return reasons.length === 0 ? { done: true } : { seen: redactedLine(shortList(reasons), operation.inputs) };
    };
    try {
        await waitFor({ ...wait, interval: 2000, look });
    } catch (error) {
        if (!(error instanceof TimeoutError)) throw error;
        throw new RefusedError({
            stage: STAGE,
            host: operation.inputs.host,
            what: `it stays in the cluster, because the new node ${node.name} cannot do its work yet: ${error.details.what}`,
            advice: `${unchanged(operation.begunBefore)} Fix ${node.name}, then run \`pulumi up\` again. ${overrideAdvice(node.name)}`,
            topic: "system-pods",
        });
    }
}

/** Starts a probe pod only if one of the checks needs it. */
async function measure(
    observed: Observed,
    node: NodeObject,
    checks: readonly string[],
    wait: PodWait,
): Promise<NodeHealth> {
    const reported = reportedHealth(await readSystemFacts(observed.cluster, node));
    const needsProbe = checks.some((check) => !(check in reported) && !check.startsWith(POD_CHECK));
    if (!needsProbe) return reported;
    const network = await measureNetwork(observed, node, wait);
    // A pod that does not start is no evidence of traffic.
    const { [CHECK.address]: address = PASSED } = network;
    return { ...reported, ...(address.status !== "ok" && { [CHECK.inbound]: address }), ...network };
}
