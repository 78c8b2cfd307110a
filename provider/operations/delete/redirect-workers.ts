/**
 * A worker's own update normally points it at a controller that stays. But plain resources do not depend on each other,
 * so Pulumi may update a worker before any new controller exists, or delete a departing worker after its controller.
 * The controller's delete then runs that update itself (safety.md 20).
 */
import { settleAll } from "../../basics/settle-all";
import { TOKEN_ANNOTATION } from "../../decide/host/names";
import { whyUnselected } from "../../decide/inventory/state-index";
import { type Refusal, refuse, toRefusedError } from "../../decide/plans/refusal";
import type { NodeObject } from "../../model/cluster";
import { buildNodeUrn } from "../../model/program/owner";
import { containsCiphertext } from "../../model/program/stack-state";
import { mayRedirect } from "../../model/rollout/impact";
import { guessConnection } from "../../run/sibling-connection";
import { type NodeOutputs, readNodeOutputs } from "../../state/outputs";
import type { RetryRequest } from "../reconcile/retry-policy";
import type { NodeWithState } from "../reconcile/session";
import { readCommandFacts, readStoredOutputs } from "../reconcile/stored-outputs";
import { redirectWorker } from "../update/rolling-update";

/** If the refusal is over stranded workers, requests a retry after redirecting those that this run may change. */
export function redirectAndRetry(controller: NodeWithState, refusal: Refusal): RetryRequest | undefined {
    const { run, state, inputs } = controller;
    const { strandedWorkers } = refusal;
    // No controller stays in a `destroy`. A delete-first replacement runs beside the workers' own updates.
    const isFinalDelete = run.program.nodes().length > 0 && run.program.findDeleteBeforeReplace(state) === undefined;
    if (strandedWorkers === undefined || !isFinalDelete) return undefined;
    return {
        retryReason: "workers-redirected",
        error: toRefusedError(refusal, inputs.host),
        beforeRetry: () => redirectWorkers(controller, strandedWorkers),
    };
}

async function redirectWorkers(controller: NodeWithState, workers: readonly NodeObject[]): Promise<undefined> {
    const { run, state, inputs } = controller;
    await settleAll(
        ...workers.map(async (node) => {
            const worker = run.outputs.findNode(state.clusterId ?? "", node) ?? (await readUnseen(controller, node));
            if (worker === undefined || !(await isInRun(controller, worker)) || containsCiphertext(worker)) return;
            if (!mayRedirect(run.outputs.announcedFor(worker.token)))
                throw toRefusedError(refuseUnannouncedRedirect(node), inputs.host);
            await redirectWorker(run, worker);
        }),
    );
}

function refuseUnannouncedRedirect({ name }: NodeObject): Refusal {
    const what = `worker ${name} must restart to use another controller, which this run has not announced`;
    return { ...refuse(what, [], "stranded-workers"), advice: "Run `pulumi up --refresh`." };
}

/** False if the worker has not joined, or if `--target`, `--exclude` or a failure keeps the run away from it. */
async function isInRun({ run }: NodeWithState, worker: NodeOutputs): Promise<boolean> {
    if (worker.status === "joining") return false;
    const resource = run.program.resourceOf(worker);
    if (resource !== undefined) return resource.progress === "joined";
    const facts = await readCommandFacts(run, worker.owner);
    // An excluded resource may hide the workers that depend on it.
    return (
        facts.command.excludes.length === 0 && whyUnselected(facts, buildNodeUrn(worker.owner, "worker")) === undefined
    );
}

/**
 * Pulumi shows a departing worker only to its delete, so its outputs come from the stack's export. The credentials are
 * encrypted there. Those of the program's other nodes are sent only to a host that presents the stored host key.
 */
async function readUnseen(
    { run, inputs, state }: NodeWithState,
    { annotations }: NodeObject,
): Promise<NodeOutputs | undefined> {
    const resources = await readStoredOutputs(run, inputs.owner, state.clusterId);
    const token = annotations[TOKEN_ANNOTATION];
    const stored = resources?.find((outputs) => token !== undefined && outputs["token"] === token);
    if (stored?.["role"] !== "worker" || typeof stored["hostKey"] !== "string") return undefined;
    const connection = containsCiphertext(stored["connection"])
        ? guessConnection({ role: "worker", owner: String(stored["owner"]) }, run.program.checkedInputs())
        : stored["connection"];
    if (connection === undefined) return undefined;
    // The address that the worker uses in the cluster is never encrypted.
    const addresses = ["host", "privateAddress"]
        .filter((name) => containsCiphertext(stored[name]))
        .map((name) => [name, stored["peerAddress"] ?? stored[name]] as const);
    return readNodeOutputs({ ...stored, ...Object.fromEntries(addresses), connection, cluster: inputs.cluster });
}
