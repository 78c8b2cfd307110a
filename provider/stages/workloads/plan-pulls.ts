/** Chooses the pods whose images are pulled before a drain, and the Node that pulls them. Nothing here writes. */
import { throwIfCancelled } from "../../basics/cancel-scope";
import type { Deadline } from "../../basics/deadline";
import { API_ERROR, recover } from "../../basics/errors";
import { selectsPod } from "../../decide/workloads/baseline";
import { selectImagesToPull, selectLastReplicas } from "../../decide/workloads/pulls";
import { claimsOf } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import { PULL_LABEL, type PullSpec } from "../../model/drains/pod-start";
import { qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
import { redactToSingleLine } from "../../model/options/secrets";
import { podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { awaitSteadyPods, readAwaitedWorkloads } from "./evidence";
import { FitReader } from "./fit-reader";
import { remainingOf, runSuccessorsOf } from "./leaving-nodes";
import { plannedMovesOf } from "./record-workloads";

export interface PlannedPull {
    /** The pod that will be evicted. */
    readonly pod: WorkloadPod;
    readonly node: NodeObject;
    /** Lists one image that needs the registry. */
    readonly spec: PullSpec;
    /** False if `spec` is that of the running pod, from which the next one may differ. */
    readonly isOfNextPod: boolean;
}

export async function planPulls(operation: Operation, stage: string, deadline: Deadline): Promise<PlannedPull[]> {
    const { cluster, inputs } = operation;
    const { kube } = cluster;
    const evictable = podsToEvict(await awaitSteadyPods(operation, stage), inputs.drain);
    const awaited = await readAwaitedWorkloads(kube, evictable, inputs.drain, { isRemoval: true });
    const pods = selectLastReplicas(awaited, evictable, inputs.drain, kube.now());
    if (pods.length === 0) return [];
    const [nodes, budgets] = await Promise.all([kube.nodes(), kube.disruptionBudgets()]);
    const successors = remainingOf(operation, runSuccessorsOf(operation, nodes));
    const fits = fitReaderOf(operation, nodes);
    const planFor = async (pod: WorkloadPod): Promise<PlannedPull[] | string> => {
        if (deadline.expired) return "choosing them took longer than `timeouts.api`";
        // A budget for the whole namespace would count the pull pod as an unhealthy replica.
        if (budgets.some((budget) => selectsPod(budget, { ...pod, labels: { [PULL_LABEL]: "" } })))
            return "a disruption budget would select the pull pod";
        const candidates = moveTargetsOf(operation, pod, nodes) ?? successors;
        const node = await findFirst(candidates, async (one) => (await fits.findMisfit(pod, one)) === undefined);
        if (node === undefined) return "the pod fits no new Node";
        const next = await recover(kube.podStarts.dryRunNextPod(pod), API_ERROR, () => undefined);
        const spec = next ?? (await kube.podStarts.pullSpecOf(pod));
        if (spec === undefined) return "the pod is gone";
        const images = selectImagesToPull(spec.images, await kube.podStarts.imagesOn(node.name));
        return images.map((image) => ({
            pod,
            node,
            spec: { ...spec, images: [image] },
            isOfNextPod: next !== undefined,
        }));
    };
    const pulls: PlannedPull[] = [];
    for (const pod of pods) {
        throwIfCancelled(stage, { isReversible: true });
        const plan = await planFor(pod);
        if (typeof plan === "string") logSkippedPull(operation, pod, plan);
        else pulls.push(...plan);
    }
    return pulls;
}

export function logSkippedPull({ log, inputs }: Operation, pod: WorkloadPod, reason: string): void {
    log.line(`the images of ${qualifiedName(pod)} are not pulled ahead: ${redactToSingleLine(reason, inputs)}`);
}

/** Another Node that stays, and on which the pod could start without pulling these images. */
export async function findNodeWithImages(
    operation: Operation,
    { pod, node, spec: { images } }: PlannedPull,
): Promise<NodeObject | undefined> {
    if (images.some(({ policy }) => policy === "Always")) return undefined;
    const { kube } = operation.cluster;
    const nodes = await kube.nodes();
    const fits = fitReaderOf(operation, nodes);
    const candidates = moveTargetsOf(operation, pod, nodes) ?? remainingOf(operation, nodes);
    return findFirst(
        candidates.filter(({ name }) => name !== node.name),
        async (other) =>
            selectImagesToPull(images, await kube.podStarts.imagesOn(other.name)).length === 0 &&
            (await fits.findMisfit(pod, other)) === undefined,
    );
}

/** A pod whose volume moves can start only on the move's target. */
function moveTargetsOf(operation: Operation, pod: WorkloadPod, nodes: readonly NodeObject[]): NodeObject[] | undefined {
    const move = plannedMovesOf(operation).find(({ claims }) =>
        claims.some((claim) => claimsOf(pod).includes(qualifiedName(claim))),
    );
    return move && nodes.filter(({ name }) => name === move.target);
}

function fitReaderOf(operation: Operation, nodes: readonly NodeObject[]): FitReader {
    const { cluster, nodeName, progress } = operation;
    const moved = plannedMovesOf(operation).flatMap(({ claims }) => claims);
    const relocatedClaims = [...moved, ...(progress.volumePlan?.claimsToRecreate ?? [])].map(qualifiedName);
    return new FitReader(cluster.kube, nodes, { source: nodeName, relocatedClaims });
}

async function findFirst<T>(items: readonly T[], test: (item: T) => Promise<boolean>): Promise<T | undefined> {
    for (const item of items) if (await test(item)) return item;
    return undefined;
}
