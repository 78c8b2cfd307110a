import { omitUndefined, undefinedIfEmpty } from "../../basics/omit-undefined";
import {
    type ControlNodeObject,
    type EtcdMemberObject,
    tryParseMemberId,
    type NodeObject,
    type NodeTaint,
    CORDON_TAINT,
} from "../../model/cluster";
import { tolerates, type Toleration } from "../../model/checks/system-pods";
import type { GracePeriod } from "../../model/drains/workloads";
import { JsonReader } from "./json-reader";
import { parseResources } from "./placement";
import type { LeaseObject, NewLease, PodObject } from "./index";
import { withoutInheritedOwner } from "../../model/membership/node-identity";
import type { Parse } from "./requester";

/** The valid statuses of the Joined condition. Any other value counts as unset. */
const JOINED_STATUSES = ["True", "False", "Unknown"] as const;

const LEASE_KEY = "k0s.k0sproject.io/controller-lease";
const MIRROR_ANNOTATION = "kubernetes.io/config.mirror";

export const parseNode: Parse<NodeObject> = (json) => {
    const node = JsonReader.of(json);
    const [metadata, spec, status] = [node.object("metadata"), node.object("spec"), node.object("status")];
    const ready = findCondition(status, "Ready");
    const cordon = spec.list("taints").find((taint) => taint.string("key") === CORDON_TAINT.key);
    return withoutInheritedOwner({
        ...parseNameAndUid(metadata),
        ready: ready?.string("status") === "True",
        readySince: Date.parse(ready?.time("lastTransitionTime") ?? "") || 0,
        unschedulable: spec.boolean("unschedulable") ?? false,
        addresses: parseAddresses(status),
        machineId: status.object("nodeInfo").string("machineID") ?? "",
        ...omitUndefined({ kubeletVersion: status.object("nodeInfo").string("kubeletVersion") }),
        kubeletPort: status.object("daemonEndpoints").object("kubeletEndpoint").integer("Port"),
        labels: metadata.stringMap("labels"),
        annotations: metadata.stringMap("annotations"),
        taints: spec.list("taints").map(parseTaint),
        resourceVersion: metadata.string("resourceVersion") ?? "",
        ...(metadata.time("deletionTimestamp") !== undefined && { deleting: true }),
        ...(status.has("allocatable") && { allocatable: parseResources(status, "allocatable") }),
        ...omitUndefined({
            createdAt: Date.parse(metadata.time("creationTimestamp") ?? "") || undefined,
            cordonedAt: Date.parse(cordon?.time("timeAdded") ?? "") || undefined,
            bootId: status.object("nodeInfo").string("bootID") || undefined,
            notReadyReason: notReadyReasonOf(ready),
            volumesAttached: undefinedIfEmpty(
                status.list("volumesAttached").map((volume) => volume.requiredString("name")),
            ),
            podCidrs: undefinedIfEmpty(spec.strings("podCIDRs")),
            finalizers: undefinedIfEmpty(metadata.strings("finalizers")),
            providerId: spec.string("providerID") || undefined,
            kubectlLabels: undefinedIfEmpty(parseKubectlKeys(metadata, "labels")),
            kubectlAnnotations: undefinedIfEmpty(parseKubectlKeys(metadata, "annotations")),
        }),
    });
};

function parseKubectlKeys(metadata: JsonReader, field: "labels" | "annotations"): string[] {
    return metadata
        .list("managedFields")
        .filter((entry) => entry.string("manager")?.startsWith("kubectl") === true)
        .map((entry) => entry.object("fieldsV1").object("f:metadata").object(`f:${field}`))
        .flatMap((fields) => Object.keys(metadata.stringMap(field)).filter((key) => fields.has(`f:${key}`)));
}

/** Only the kubelet writes `False`; the node controller writes `Unknown` when the kubelet stops reporting. */
function notReadyReasonOf(ready: JsonReader | undefined): string | undefined {
    if (ready?.string("status") !== "False") return undefined;
    return ready.string("message") ?? ready.string("reason");
}

/** Prefers the condition's message, because `status.message` can be stale (observed.md 3). */
export const parseEtcdMember: Parse<EtcdMemberObject> = (json) => {
    const member = JsonReader.of(json);
    const [metadata, status] = [member.object("metadata"), member.object("status")];
    const joined = findCondition(status, "Joined");
    return {
        ...parseNameAndUid(metadata),
        leave: member.object("spec").boolean("leave") ?? false,
        memberId: tryParseMemberId(status.string("memberID")),
        peerAddress: status.string("peerAddress"),
        joined: JOINED_STATUSES.find((value) => value === joined?.string("status")),
        message: joined?.string("message") ?? status.string("message") ?? "",
        lease: metadata.stringMap("annotations")[LEASE_KEY] ?? metadata.stringMap("labels")[LEASE_KEY],
        annotations: metadata.stringMap("annotations"),
    };
};

export const parseControlNode: Parse<ControlNodeObject> = (json) => {
    const node = JsonReader.of(json);
    const status = node.object("status");
    return {
        ...parseNameAndUid(node.object("metadata")),
        addresses: parseAddresses(status),
        k0sVersion: status.string("k0sVersion"),
        ...omitUndefined({
            createdAt: Date.parse(node.object("metadata").time("creationTimestamp") ?? "") || undefined,
        }),
    };
};

export const parsePod: Parse<PodObject> = (json) => {
    const pod = JsonReader.of(json);
    const metadata = pod.object("metadata");
    const owner = metadata.list("ownerReferences").find((reference) => reference.boolean("controller") === true);
    const labels = metadata.stringMap("labels");
    const tolerations = pod.object("spec").list("tolerations").map(parseToleration);
    return {
        ...parseNameAndUid(metadata),
        namespace: metadata.requiredString("namespace"),
        phase: pod.object("status").string("phase") ?? "",
        ownerKind: owner?.string("kind"),
        mirror: metadata.stringMap("annotations")[MIRROR_ANNOTATION] !== undefined,
        deleting: metadata.time("deletionTimestamp") !== undefined,
        finalizers: metadata.strings("finalizers"),
        ...omitUndefined({ ownerUid: owner?.string("uid"), claims: undefinedIfEmpty(parseClaimNames(pod)) }),
        ...omitUndefined({
            tolerations: undefinedIfEmpty(tolerations),
            gracePeriod: parseGracePeriod(metadata),
        }),
        ...(tolerates(tolerations, CORDON_TAINT) && { toleratesCordon: true }),
        ...(Object.keys(labels).length > 0 && { labels }),
        ...(findCondition(pod.object("status"), "Ready")?.string("status") === "True" && { ready: true }),
    };
};

/** A pod's `deletionTimestamp` is the end of its grace period. */
function parseGracePeriod(metadata: JsonReader): GracePeriod | undefined {
    const endsAt = Date.parse(metadata.time("deletionTimestamp") ?? "");
    const seconds = metadata.integer("deletionGracePeriodSeconds");
    return Number.isNaN(endsAt) || seconds === undefined ? undefined : { startsAt: endsAt - seconds * 1000, endsAt };
}

/** The claim of a generic ephemeral volume is named after the pod and the volume. */
function parseClaimNames(pod: JsonReader): string[] {
    const volumes = pod.object("spec").list("volumes");
    return volumes.flatMap((volume) =>
        volume.has("ephemeral")
            ? `${pod.object("metadata").requiredString("name")}-${volume.requiredString("name")}`
            : (volume.object("persistentVolumeClaim").string("claimName") ?? []),
    );
}

export function parseToleration(toleration: JsonReader): Toleration {
    return {
        key: toleration.string("key") ?? "",
        value: toleration.string("operator") === "Exists" ? undefined : (toleration.string("value") ?? ""),
        effect: toleration.string("effect") ?? "",
    };
}

/** A missing holder becomes "". Timestamps keep their microseconds, or every renewal would conflict. */
export const parseLease: Parse<LeaseObject> = (json) => {
    const lease = JsonReader.of(json);
    const [metadata, spec] = [lease.object("metadata"), lease.object("spec")];
    return {
        ...parseNameAndUid(metadata),
        namespace: metadata.requiredString("namespace"),
        resourceVersion: metadata.string("resourceVersion") ?? "",
        holder: spec.string("holderIdentity") ?? "",
        durationSeconds: spec.integer("leaseDurationSeconds") ?? 0,
        acquireTime: spec.time("acquireTime") ?? "",
        renewTime: spec.time("renewTime") ?? "",
        labels: metadata.stringMap("labels"),
        annotations: metadata.stringMap("annotations"),
    };
};

/** The request body for a Lease. An update must include the existing Lease's resourceVersion. */
export function buildLeaseBody(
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
export function formatMicroTime(date: Date): string {
    return date.toISOString().replace(/Z$/, "000Z");
}

/** Both fields are required, so that arbitrary JSON is not mistaken for an object whose fields are all empty. */
function parseNameAndUid(metadata: JsonReader): { readonly name: string; readonly uid: string } {
    return { name: metadata.requiredString("name"), uid: metadata.requiredString("uid") };
}

export function findCondition(status: JsonReader, type: string): JsonReader | undefined {
    return status.list("conditions").find((condition) => condition.string("type") === type);
}

/**
 * Omits `Hostname` entries. Two machines can share a host name, so a host that is addressed by that name could be
 * matched to the wrong Node (safety.md 5).
 */
function parseAddresses(status: JsonReader): string[] {
    return status
        .list("addresses")
        .filter((entry) => entry.string("type") !== "Hostname")
        .map((entry) => entry.requiredString("address"));
}

/** Omits `timeAdded`. */
function parseTaint(taint: JsonReader): NodeTaint {
    return {
        key: taint.requiredString("key"),
        effect: taint.requiredString("effect"),
        ...omitUndefined({ value: taint.string("value") }),
    };
}
