import { formatSelector, type SelectorRequirement } from "../../model/selector";
import type { WorkloadOwner, ScalableObject, WorkloadPod } from "../../model/workloads";
import { parseSelectorRequirements } from "./budgets";
import type { KubeRequester } from "./requester";
import { JsonReader } from "./json-reader";
import type { KubeWorkloads } from "./index";
import { findCondition, parsePod } from "./parse";
import { findPodFault } from "./system";

const SCALABLE_KINDS = ["Deployment", "ReplicaSet", "StatefulSet"];

/** Reads pods, and the Deployments, ReplicaSets and StatefulSets that own them. */
export class WorkloadClient implements KubeWorkloads {
    constructor(private readonly requester: KubeRequester) {}

    podsOn(nodeName: string): Promise<readonly WorkloadPod[]> {
        return this.requester.listRaw("/api/v1/pods", parseWorkloadPod, { fieldSelector: `spec.nodeName=${nodeName}` });
    }

    podsInNamespace(namespace: string, selector: readonly SelectorRequirement[]): Promise<readonly WorkloadPod[]> {
        const query = selector.length === 0 ? {} : { labelSelector: formatSelector(selector) };
        return this.requester.listRaw(
            `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods`,
            parseWorkloadPod,
            query,
        );
    }

    async findScalable({ apiVersion, kind, namespace, name }: WorkloadOwner): Promise<ScalableObject | undefined> {
        if (apiVersion !== "apps/v1" || !SCALABLE_KINDS.includes(kind)) return undefined;
        const path = [namespace, `${kind.toLowerCase()}s`, name].map(encodeURIComponent).join("/");
        return this.requester.find(async ({ get }) =>
            parseScalable(JSON.parse(await get(`/apis/apps/v1/namespaces/${path}`))),
        );
    }
}

function parseScalable(json: unknown): ScalableObject {
    const metadata = JsonReader.of(json).object("metadata");
    const spec = JsonReader.of(json).object("spec");
    const isDeleting = metadata.time("deletionTimestamp") !== undefined;
    return {
        replicas: isDeleting ? 0 : (spec.integer("replicas") ?? 1),
        minReadySeconds: spec.integer("minReadySeconds") ?? 0,
        selector: parseSelectorRequirements(spec.object("selector")),
        owner: parseControllingOwner(metadata),
    };
}

export function parseWorkloadPod(json: unknown): WorkloadPod {
    const { namespace, name, uid, phase, deleting, ready, claims = [], tolerations = [] } = parsePod(json);
    const pod = JsonReader.of(json);
    const spec = pod.object("spec");
    const status = pod.object("status");
    const nodeName = spec.string("nodeName");
    const scheduledCondition = nodeName === undefined ? findCondition(status, "PodScheduled") : undefined;
    const fault = findPodFault(name, status);
    const pendingState = scheduledCondition?.string("reason") === "Unschedulable" ? "unschedulable" : "starting";
    const liveState = ready === true ? "ready" : pendingState;
    const hasEnded = deleting || phase === "Succeeded" || phase === "Failed";
    return {
        namespace,
        name,
        uid,
        nodeName,
        claims,
        tolerations,
        owner: parseControllingOwner(pod.object("metadata")),
        state: hasEnded ? "ended" : liveState,
        problem: fault
            ? [fault.reason, fault.message].filter(Boolean).join(": ")
            : (scheduledCondition ?? findCondition(status, "Ready"))?.string("message"),
        isFailing: fault !== undefined,
        readySince: Date.parse(findCondition(status, "Ready")?.time("lastTransitionTime") ?? "") || 0,
        runsToCompletion: (spec.string("restartPolicy") ?? "Always") !== "Always",
        spreadKeys: spec
            .list("topologySpreadConstraints")
            .filter((constraint) => constraint.string("whenUnsatisfiable") === "DoNotSchedule")
            .map((constraint) => constraint.requiredString("topologyKey")),
        ephemeralClaims: volumesOfType("ephemeral", spec).map((volume) => `${name}-${volume.requiredString("name")}`),
        writesHostPath: volumesOfType("hostPath", spec).some((volume) => isWritable(volume, spec)),
    };
}

function volumesOfType(source: string, spec: JsonReader): JsonReader[] {
    return spec.list("volumes").filter((volume) => volume.has(source));
}

/** True if the pod may store data in this hostPath volume. A socket holds no data. */
function isWritable(volume: JsonReader, spec: JsonReader): boolean {
    const mounts = [...spec.list("initContainers"), ...spec.list("containers")]
        .flatMap((container) => container.list("volumeMounts"))
        .filter((mount) => mount.string("name") === volume.string("name"));
    const isReadOnly = mounts.length > 0 && mounts.every((mount) => mount.boolean("readOnly") === true);
    return !isReadOnly && volume.object("hostPath").string("type") !== "Socket";
}

function parseControllingOwner(metadata: JsonReader): WorkloadOwner | undefined {
    const owner = metadata.list("ownerReferences").find((reference) => reference.boolean("controller") === true);
    if (owner === undefined) return undefined;
    return {
        apiVersion: owner.requiredString("apiVersion"),
        kind: owner.requiredString("kind"),
        namespace: metadata.requiredString("namespace"),
        name: owner.requiredString("name"),
    };
}
