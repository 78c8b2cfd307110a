import { formatSelector, matchesSelector, type SelectorRequirement } from "../../model/selector";
import type { OwnerObject, WorkloadOwner, WorkloadPod } from "../../model/workloads";
import { parseSelectorRequirements } from "./budgets";
import type { KubeRequester } from "./requester";
import { JsonReader } from "./json-reader";
import type { KubeWorkloads } from "./index";
import { OwnerClient, parseControllingOwner } from "./owners";
import { findCondition, parsePod } from "./parse";
import { findPodFault } from "./system";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

/** Reads pods and their owners. */
export class WorkloadClient implements KubeWorkloads {
    private readonly owners: OwnerClient;

    constructor(private readonly requester: KubeRequester) {
        this.owners = new OwnerClient(requester);
    }

    podsOn(nodeName: string): Promise<readonly WorkloadPod[]> {
        return this.requester.listRaw("/api/v1/pods", parseWorkloadPod, { fieldSelector: `spec.nodeName=${nodeName}` });
    }

    podsInNamespace(namespace: string, selector: readonly SelectorRequirement[]): Promise<readonly WorkloadPod[]> {
        const query = selector.length === 0 ? {} : { labelSelector: formatSelector(selector) };
        return this.requester.listRaw(podsPath(namespace), parseWorkloadPod, query);
    }

    unscheduledPods(namespace?: string): Promise<readonly WorkloadPod[]> {
        const path = namespace === undefined ? "/api/v1/pods" : podsPath(namespace);
        return this.requester.listRaw(path, parseWorkloadPod, { fieldSelector: "spec.nodeName=" });
    }

    findOwner(owner: WorkloadOwner): Promise<OwnerObject | undefined> {
        return this.owners.find(owner);
    }

    statefulSetsOf(controller: WorkloadOwner): Promise<readonly WorkloadOwner[]> {
        return this.owners.statefulSetsOf(controller);
    }
}

function podsPath(namespace: string): string {
    return `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods`;
}

export function parseWorkloadPod(json: unknown): WorkloadPod {
    const { namespace, name, uid, phase, mirror, ownerKind, gracePeriod, ...details } = parsePod(json);
    const { deleting, ready, labels = {}, claims = [], tolerations = [] } = details;
    const pod = JsonReader.of(json);
    const spec = pod.object("spec");
    const status = pod.object("status");
    const nodeName = spec.string("nodeName");
    const scheduledCondition = nodeName === undefined ? findCondition(status, "PodScheduled") : undefined;
    const fault = findPodFault(name, status);
    const pendingState = scheduledCondition?.string("reason") === "Unschedulable" ? "unschedulable" : "starting";
    const liveState = ready === true ? "ready" : pendingState;
    const hasEnded = deleting || phase === "Succeeded" || phase === "Failed";
    const spreadKeys = spec
        .list("topologySpreadConstraints")
        .filter((constraint) => constraint.string("whenUnsatisfiable") === "DoNotSchedule")
        .map((constraint) => constraint.requiredString("topologyKey"));
    return {
        namespace,
        name,
        uid,
        labels,
        phase,
        mirror,
        ownerKind,
        gracePeriod,
        spreadKeys,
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
        runningSince: parseRunningSince(status),
        restartPolicy: spec.string("restartPolicy") ?? "Always",
        hasReadinessCheck:
            spec.list("readinessGates").length > 0 ||
            spec.list("containers").some((container) => container.has("readinessProbe")),
        antiAffinityKeys: spec
            .object("affinity")
            .object("podAntiAffinity")
            .list(REQUIRED)
            .filter((term) => term.has("labelSelector"))
            .filter((term) => matchesSelector(labels, parseSelectorRequirements(term.object("labelSelector"))))
            .map((term) => term.requiredString("topologyKey")),
        nodeLabelKeys: [...parseNodeLabelKeys(spec), ...spreadKeys],
        ephemeralClaims: volumesOfType("ephemeral", spec).map((volume) => `${name}-${volume.requiredString("name")}`),
        writesHostPath: volumesOfType("hostPath", spec).some((volume) => isWritable(volume, spec)),
    };
}

function parseRunningSince(status: JsonReader): number | undefined {
    const startTimes = status.list("containerStatuses").map((container) => {
        const startedAt = container.object("state").object("running").time("startedAt");
        return container.boolean("started") === false ? NaN : Date.parse(startedAt ?? "");
    });
    const latest = Math.max(...startTimes);
    return Number.isFinite(latest) ? latest : undefined;
}

function parseNodeLabelKeys(spec: JsonReader): string[] {
    const terms = spec.object("affinity").object("nodeAffinity").object(REQUIRED).list("nodeSelectorTerms");
    const requirements = terms.flatMap(parseSelectorRequirements);
    return [...Object.keys(spec.stringMap("nodeSelector")), ...requirements.map(({ key }) => key)];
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
