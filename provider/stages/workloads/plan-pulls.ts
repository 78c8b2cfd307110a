/** Chooses the pods whose images are pulled before a drain, and the Node that pulls them. Nothing here writes. */
import { selectsPod } from "../../decide/workloads/baseline";
import { selectImagesToPull, selectLastReplicas } from "../../decide/workloads/pulls";
import { claimsOf } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import { type PodImage, PULL_LABEL, type PullSpec } from "../../model/drains/pod-start";
import { qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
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
    /** Lists only the images that need the registry. */
    readonly spec: PullSpec;
}

export async function planPulls(operation: Operation, stage: string): Promise<PlannedPull[]> {
    const { cluster, inputs } = operation;
    const { kube } = cluster;
    const evictable = podsToEvict(await awaitSteadyPods(operation, stage), inputs.drain);
    const awaited = await readAwaitedWorkloads(kube, evictable, inputs.drain, { isRemoval: true });
    const pods = selectLastReplicas(awaited, evictable, inputs.drain, kube.now());
    if (pods.length === 0) return [];
    const [nodes, budgets] = await Promise.all([kube.nodes(), kube.disruptionBudgets()]);
    const successors = remainingOf(operation, runSuccessorsOf(operation, nodes));
    const fits = fitReaderOf(operation, nodes);
    const pulls: PlannedPull[] = [];
    for (const pod of pods) {
        // A budget for the whole namespace would count the pull pod as an unhealthy replica.
        if (budgets.some((budget) => selectsPod(budget, { ...pod, labels: { [PULL_LABEL]: "" } }))) continue;
        const candidates = moveTargetsOf(operation, pod, nodes) ?? successors;
        const node = await findFirst(candidates, async (one) => (await fits.findMisfit(pod, one)) === undefined);
        const spec = node && (await kube.podStarts.pullSpecOf(pod));
        if (node === undefined || spec === undefined) continue;
        const images = selectImagesToPull(spec.images, await kube.podStarts.imagesOn(node.name));
        if (images.length > 0) pulls.push({ pod, node, spec: { ...spec, images } });
    }
    return pulls;
}

/** Another Node that stays, and on which the pod could start without pulling these images. */
export async function findNodeWithImages(
    operation: Operation,
    { pod, node }: PlannedPull,
    images: readonly PodImage[],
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
