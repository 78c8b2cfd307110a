import { formatSelector, type Requirement } from "../../model/selector";
import type { Owner, ScalableObject, WorkloadPod } from "../../model/workloads";
import { requirementsOf } from "./budgets";
import type { Calls } from "./calls";
import { Fields } from "./fields";
import type { KubeWorkloads } from "./index";
import { conditionOf, parsePod } from "./parse";
import { faultOf } from "./system";

const SCALABLE_KINDS = ["Deployment", "ReplicaSet", "StatefulSet"];

export class WorkloadClient implements KubeWorkloads {
    constructor(private readonly calls: Calls) {}

    podsOn(nodeName: string): Promise<readonly WorkloadPod[]> {
        return this.calls.listAt("/api/v1/pods", parseWorkloadPod, { fieldSelector: `spec.nodeName=${nodeName}` });
    }

    podsIn(namespace: string, selector: readonly Requirement[]): Promise<readonly WorkloadPod[]> {
        const query = selector.length === 0 ? {} : { labelSelector: formatSelector(selector) };
        return this.calls.listAt(`/api/v1/namespaces/${encodeURIComponent(namespace)}/pods`, parseWorkloadPod, query);
    }

    async scalable({ apiVersion, kind, namespace, name }: Owner): Promise<ScalableObject | undefined> {
        if (apiVersion !== "apps/v1" || !SCALABLE_KINDS.includes(kind)) return undefined;
        const path = [namespace, `${kind.toLowerCase()}s`, name].map(encodeURIComponent).join("/");
        return this.calls.find(async ({ get }) =>
            parseScalable(JSON.parse(await get(`/apis/apps/v1/namespaces/${path}`))),
        );
    }
}

function parseScalable(json: unknown): ScalableObject {
    const [metadata, spec] = [Fields.of(json).inner("metadata"), Fields.of(json).inner("spec")];
    return {
        replicas: metadata.time("deletionTimestamp") === undefined ? (spec.integer("replicas") ?? 1) : 0,
        minReadySeconds: spec.integer("minReadySeconds") ?? 0,
        selector: requirementsOf(spec.inner("selector")),
        owner: ownerOf(metadata),
    };
}

export function parseWorkloadPod(json: unknown): WorkloadPod {
    const { namespace, name, uid, phase, deleting, ready, claims = [], tolerations = [] } = parsePod(json);
    const pod = Fields.of(json);
    const [spec, status] = [pod.inner("spec"), pod.inner("status")];
    const nodeName = spec.text("nodeName");
    const scheduled = nodeName === undefined ? conditionOf(status, "PodScheduled") : undefined;
    const fault = faultOf(name, status);
    const pending = scheduled?.text("reason") === "Unschedulable" ? "unschedulable" : "starting";
    const hasEnded = deleting || phase === "Succeeded" || phase === "Failed";
    return {
        ...{ namespace, name, uid, nodeName, claims, tolerations },
        owner: ownerOf(pod.inner("metadata")),
        state: hasEnded ? "ended" : ready === true ? "ready" : pending,
        problem: fault
            ? [fault.reason, fault.message].filter(Boolean).join(": ")
            : (scheduled ?? conditionOf(status, "Ready"))?.text("message"),
        isFailing: fault !== undefined,
        readySince: Date.parse(conditionOf(status, "Ready")?.time("lastTransitionTime") ?? "") || 0,
        runsToCompletion: (spec.text("restartPolicy") ?? "Always") !== "Always",
        spreadKeys: spec
            .list("topologySpreadConstraints")
            .filter((one) => one.text("whenUnsatisfiable") === "DoNotSchedule")
            .map((one) => one.needed("topologyKey")),
        ephemeralClaims: volumesWith("ephemeral", spec).map((volume) => `${name}-${volume.needed("name")}`),
        writesHostPath: volumesWith("hostPath", spec).some((volume) => isWritable(volume, spec)),
    };
}

function volumesWith(source: string, spec: Fields): Fields[] {
    return spec.list("volumes").filter((volume) => volume.has(source));
}

/** True if the pod may store data in this hostPath volume. A socket holds no data. */
function isWritable(volume: Fields, spec: Fields): boolean {
    const mounts = [...spec.list("initContainers"), ...spec.list("containers")]
        .flatMap((container) => container.list("volumeMounts"))
        .filter((mount) => mount.text("name") === volume.text("name"));
    const isReadOnly = mounts.length > 0 && mounts.every((mount) => mount.flag("readOnly") === true);
    return !isReadOnly && volume.inner("hostPath").text("type") !== "Socket";
}

function ownerOf(metadata: Fields): Owner | undefined {
    const owner = metadata.list("ownerReferences").find((one) => one.flag("controller") === true);
    if (owner === undefined) return undefined;
    return {
        apiVersion: owner.needed("apiVersion"),
        kind: owner.needed("kind"),
        namespace: metadata.needed("namespace"),
        name: owner.needed("name"),
    };
}
