import { defined } from "../../basics/defined";
import {
    type ControlNodeObject,
    type EtcdMemberObject,
    memberIdIn,
    type NodeObject,
    type NodeTaint,
} from "../../model/cluster";
import type { Toleration } from "../../model/system-pods";
import { Fields } from "./fields";
import type { LeaseObject, NewLease, PodObject } from "./index";

/** The valid statuses of the Joined condition. Any other value counts as unset. */
const JOINED = ["True", "False", "Unknown"] as const;

const LEASE_LABEL = "k0s.k0sproject.io/controller-lease";
const CORDON_TAINT = "node.kubernetes.io/unschedulable";
const MIRROR_ANNOTATION = "kubernetes.io/config.mirror";

/** Converts raw JSON. Throws an UnreadableError if it does not match the kind's schema. */
type Parser<T> = (json: unknown) => T;

export const parseNode: Parser<NodeObject> = (json) => {
    const node = Fields.of(json);
    const [metadata, spec, status] = [node.inner("metadata"), node.inner("spec"), node.inner("status")];
    const ready = conditionOf(status, "Ready");
    return {
        ...identityOf(metadata),
        ready: ready?.text("status") === "True",
        readySince: Date.parse(ready?.time("lastTransitionTime") ?? "") || 0,
        unschedulable: spec.flag("unschedulable") ?? false,
        addresses: addressesOf(status),
        machineId: status.inner("nodeInfo").text("machineID") ?? "",
        ...defined({ kubeletVersion: status.inner("nodeInfo").text("kubeletVersion") }),
        kubeletPort: status.inner("daemonEndpoints").inner("kubeletEndpoint").integer("Port"),
        labels: metadata.map("labels"),
        annotations: metadata.map("annotations"),
        taints: spec.list("taints").map(parseTaint),
        resourceVersion: metadata.text("resourceVersion") ?? "",
        ...(metadata.time("deletionTimestamp") !== undefined && { deleting: true }),
        ...defined({
            createdAt: Date.parse(metadata.time("creationTimestamp") ?? "") || undefined,
            notReadyReason: notReadyReasonOf(ready),
            volumesAttached: nonEmpty(status.list("volumesAttached").map((volume) => volume.needed("name"))),
            podCidrs: nonEmpty(spec.texts("podCIDRs")),
            finalizers: nonEmpty(metadata.texts("finalizers")),
        }),
    };
};

/** Only the kubelet writes `False`; the node controller writes `Unknown` when the kubelet stops reporting. */
function notReadyReasonOf(ready: Fields | undefined): string | undefined {
    if (ready?.text("status") !== "False") return undefined;
    return ready.text("message") ?? ready.text("reason");
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
    return items.length === 0 ? undefined : items;
}

/** Prefers the condition's message, because `status.message` can be stale (observed.md 3). */
export const parseEtcdMember: Parser<EtcdMemberObject> = (json) => {
    const member = Fields.of(json);
    const [metadata, status] = [member.inner("metadata"), member.inner("status")];
    const joined = conditionOf(status, "Joined");
    return {
        ...identityOf(metadata),
        leave: member.inner("spec").flag("leave") ?? false,
        memberId: memberIdIn(status.text("memberID")),
        peerAddress: status.text("peerAddress"),
        joined: JOINED.find((one) => one === joined?.text("status")),
        message: joined?.text("message") ?? status.text("message") ?? "",
        lease: metadata.map("labels")[LEASE_LABEL],
        annotations: metadata.map("annotations"),
    };
};

export const parseControlNode: Parser<ControlNodeObject> = (json) => {
    const node = Fields.of(json);
    const status = node.inner("status");
    return {
        ...identityOf(node.inner("metadata")),
        addresses: addressesOf(status),
        k0sVersion: status.text("k0sVersion"),
    };
};

export const parsePod: Parser<PodObject> = (json) => {
    const pod = Fields.of(json);
    const metadata = pod.inner("metadata");
    const owner = metadata.list("ownerReferences").find((one) => one.flag("controller") === true);
    const labels = metadata.map("labels");
    return {
        ...identityOf(metadata),
        namespace: metadata.needed("namespace"),
        phase: pod.inner("status").text("phase") ?? "",
        ownerKind: owner?.text("kind"),
        mirror: metadata.map("annotations")[MIRROR_ANNOTATION] !== undefined,
        deleting: metadata.time("deletionTimestamp") !== undefined,
        finalizers: metadata.texts("finalizers"),
        ...defined({ ownerUid: owner?.text("uid"), claims: nonEmpty(claimsOf(pod)) }),
        ...defined({ tolerations: nonEmpty(pod.inner("spec").list("tolerations").map(parseToleration)) }),
        ...(pod.inner("spec").list("tolerations").some(toleratesCordon) && { toleratesCordon: true }),
        ...(Object.keys(labels).length > 0 && { labels }),
        ...(conditionOf(pod.inner("status"), "Ready")?.text("status") === "True" && { ready: true }),
    };
};

/** The claim of a generic ephemeral volume is named after the pod and the volume. */
function claimsOf(pod: Fields): string[] {
    const volumes = pod.inner("spec").list("volumes");
    return volumes.flatMap((volume) =>
        volume.has("ephemeral")
            ? `${pod.inner("metadata").needed("name")}-${volume.needed("name")}`
            : (volume.inner("persistentVolumeClaim").text("claimName") ?? []),
    );
}

export function parseToleration(toleration: Fields): Toleration {
    return {
        key: toleration.text("key") ?? "",
        value: toleration.text("operator") === "Exists" ? undefined : (toleration.text("value") ?? ""),
        effect: toleration.text("effect") ?? "",
    };
}

/** An empty key or effect matches every taint. */
function toleratesCordon(toleration: Fields): boolean {
    const matches = (field: string, value: string): boolean => ["", value].includes(toleration.text(field) ?? "");
    return matches("key", CORDON_TAINT) && matches("effect", "NoSchedule");
}

/** A missing holder becomes "". Timestamps keep their microseconds, or every renewal would conflict. */
export const parseLease: Parser<LeaseObject> = (json) => {
    const lease = Fields.of(json);
    const [metadata, spec] = [lease.inner("metadata"), lease.inner("spec")];
    return {
        ...identityOf(metadata),
        namespace: metadata.needed("namespace"),
        resourceVersion: metadata.text("resourceVersion") ?? "",
        holder: spec.text("holderIdentity") ?? "",
        durationSeconds: spec.integer("leaseDurationSeconds") ?? 0,
        acquireTime: spec.time("acquireTime") ?? "",
        renewTime: spec.time("renewTime") ?? "",
        labels: metadata.map("labels"),
        annotations: metadata.map("annotations"),
    };
};

/** The request body for a Lease. An update must include the existing Lease's resourceVersion. */
export function leaseJson(
    lease: NewLease & Partial<LeaseObject>,
    times: { readonly acquireTime: string; readonly renewTime: string },
): object {
    const { namespace, name, resourceVersion, uid, labels, annotations, holder, durationSeconds } = lease;
    return {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        // Undefined fields are omitted from the JSON.
        metadata: { namespace, name, labels, annotations, resourceVersion, uid },
        spec: { holderIdentity: holder, leaseDurationSeconds: durationSeconds, ...times },
    };
}

/** RFC 3339 with microseconds, as Leases require. */
export function microTime(date: Date): string {
    return date.toISOString().replace(/Z$/, "000Z");
}

/** Both fields are required, so that arbitrary JSON is not mistaken for an object whose fields are all empty. */
function identityOf(metadata: Fields): { readonly name: string; readonly uid: string } {
    return { name: metadata.needed("name"), uid: metadata.needed("uid") };
}

export function conditionOf(status: Fields, type: string): Fields | undefined {
    return status.list("conditions").find((condition) => condition.text("type") === type);
}

/**
 * Omits `Hostname` entries. Two machines can share a host name, so a host that is addressed by that name could be
 * matched to the wrong Node (safety.md 5).
 */
function addressesOf(status: Fields): string[] {
    return status
        .list("addresses")
        .filter((one) => one.text("type") !== "Hostname")
        .map((one) => one.needed("address"));
}

/** Omits `timeAdded`. */
function parseTaint(taint: Fields): NodeTaint {
    return { key: taint.needed("key"), effect: taint.needed("effect"), ...defined({ value: taint.text("value") }) };
}
