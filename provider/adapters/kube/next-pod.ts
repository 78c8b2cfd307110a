import { objectOrEmpty, type RawObject } from "../../model/raw-object";
import type { WorkloadOwner } from "../../model/drains/workloads";
import { JsonReader } from "./json-reader";

/**
 * The pod that a ReplicaSet or StatefulSet would create next. Undefined during a StatefulSet's rolling update, in which
 * that pod may come from either revision.
 */
export function buildNextPod(
    { apiVersion, kind, namespace, name }: WorkloadOwner,
    json: unknown,
): RawObject | undefined {
    const owner = JsonReader.of(json);
    const [spec, status] = [owner.object("spec"), owner.object("status")];
    const isOnDelete = spec.object("updateStrategy").string("type") === "OnDelete";
    if (!isOnDelete && status.string("currentRevision") !== status.string("updateRevision")) return undefined;
    const template = objectOrEmpty(objectOrEmpty(objectOrEmpty(json)["spec"])["template"]);
    const podSpec = objectOrEmpty(template["spec"]);
    // Without these volumes, validation would reject the pod's mounts before admission has checked the pod.
    const claims = spec.list("volumeClaimTemplates").map((claim) => claim.object("metadata").requiredString("name"));
    const volumes = [
        ...claims.map((claim) => ({ name: claim, persistentVolumeClaim: { claimName: `${claim}-${name}-0` } })),
        ...((podSpec["volumes"] ?? []) as readonly { name: string }[]).filter((one) => !claims.includes(one.name)),
    ];
    const { labels, annotations } = objectOrEmpty(template["metadata"]);
    const ownerReferences = [{ apiVersion, kind, name, uid: owner.object("metadata").string("uid"), controller: true }];
    const metadata = { generateName: `${name}-`, namespace, labels, annotations, ownerReferences };
    return { apiVersion: "v1", kind: "Pod", metadata, spec: { ...podSpec, volumes } };
}
