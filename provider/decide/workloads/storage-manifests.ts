/** The manifests with which a PersistentVolume or a claim is created again. Unknown fields are kept. */
import { isDeepStrictEqual } from "node:util";
import type { NodeObject } from "../../model/cluster";
import { objectOrEmpty, type RawObject } from "../../model/raw-object";
import {
    MOVED_FROM_ANNOTATION,
    PROVISIONED_BY_ANNOTATION,
    STATIC_PROVISIONER_PREFIX,
} from "../../model/drains/volume-moves";
import type { PersistentVolume } from "../../model/drains/workloads";
import { HOSTNAME_LABEL } from "./volumes";

/** Annotations with which Kubernetes tracks the binding of a claim. */
const BINDING_ANNOTATION = /^(pv|volume)\.kubernetes\.io\/|\/storage-provisioner$/;

/** The scheduler requires a Node to match these labels of a volume. */
const TOPOLOGY_LABEL = /^(topology|failure-domain\.beta)\.kubernetes\.io\/(zone|region)$/;
const UID_SUFFIX = /-[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

/** Omits the status, and the metadata that the API server assigns. */
export function toManifest({ apiVersion, kind, metadata, spec }: RawObject): RawObject {
    const { name, namespace, labels, annotations, ownerReferences, finalizers } = objectOrEmpty(metadata);
    return { apiVersion, kind, metadata: { name, namespace, labels, annotations, ownerReferences, finalizers }, spec };
}

/** The same claim, without its volume. */
export function toUnboundClaim(claim: RawObject): RawObject {
    const manifest = toManifest(claim);
    const metadata = objectOrEmpty(manifest["metadata"]);
    const annotations = Object.entries(objectOrEmpty(metadata["annotations"])).filter(
        ([key]) => !BINDING_ANNOTATION.test(key),
    );
    return {
        ...manifest,
        metadata: { ...metadata, annotations: Object.fromEntries(annotations) },
        spec: { ...objectOrEmpty(manifest["spec"]), volumeName: undefined },
    };
}

export interface Relocation {
    readonly source: NodeObject;
    readonly target: NodeObject;
    readonly nodes: readonly NodeObject[];
}

/** The same volume on another Node. Provisioners find the Node to clean up by their affinity key, or by an annotation. */
export function toMovedVolume(
    manifest: RawObject,
    { nodeSelectorTerms }: PersistentVolume,
    { source, target, nodes }: Relocation,
): RawObject {
    const identifiesTarget = (label: string): boolean =>
        label in target.labels &&
        nodes.every(({ name, labels }) => name === target.name || labels[label] !== target.labels[label]);
    const key =
        nodeSelectorTerms
            .flat()
            .map((requirement) => requirement.key)
            .find(identifiesTarget) ?? HOSTNAME_LABEL;
    const matchExpressions = [{ key, operator: "In", values: [target.labels[key] ?? target.name] }];
    const metadata = objectOrEmpty(manifest["metadata"]);
    const renamed = (values: unknown): RawObject =>
        Object.fromEntries(
            Object.entries(objectOrEmpty(values)).map(([name, value]) => [
                name,
                value === source.name && /node|host/i.test(name) ? target.name : value,
            ]),
        );
    // The garbage collector would delete a volume that the old Node owns.
    const ownerReferences = (metadata["ownerReferences"] as readonly RawObject[] | undefined)?.map((owner) =>
        owner["uid"] === source.uid ? { ...owner, name: target.name, uid: target.uid } : owner,
    );
    return {
        ...manifest,
        metadata: {
            ...metadata,
            ownerReferences,
            labels: withTopologyOf(target, renamed(metadata["labels"])),
            annotations: {
                ...withProvisionerOf({ source, target }, renamed(metadata["annotations"])),
                [MOVED_FROM_ANNOTATION]: source.name,
            },
        },
        spec: {
            ...objectOrEmpty(manifest["spec"]),
            nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
        },
    };
}

function withTopologyOf(target: NodeObject, labels: RawObject): RawObject {
    const entries = Object.entries(labels).map(
        ([key, value]) => [key, TOPOLOGY_LABEL.test(key) ? target.labels[key] : value] as const,
    );
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The static provisioner offers a disk to other claims, unless a volume with its own name in the annotation uses it. */
function withProvisionerOf({ source, target }: Omit<Relocation, "nodes">, annotations: RawObject): RawObject {
    const name = annotations[PROVISIONED_BY_ANNOTATION];
    if (typeof name !== "string" || !name.startsWith(STATIC_PROVISIONER_PREFIX)) return annotations;
    // The annotation may name an earlier Node than the source.
    const hasUid =
        name.endsWith(source.uid) || (name !== STATIC_PROVISIONER_PREFIX + source.name && UID_SUFFIX.test(name));
    const suffix = hasUid ? `-${target.uid}` : "";
    return { ...annotations, [PROVISIONED_BY_ANNOTATION]: STATIC_PROVISIONER_PREFIX + target.name + suffix };
}

export function haveSameAffinity(a: RawObject | undefined, b: RawObject): boolean {
    return isDeepStrictEqual(objectOrEmpty(a?.["spec"])["nodeAffinity"], objectOrEmpty(b["spec"])["nodeAffinity"]);
}

/** True if the volume exists as the manifest describes it, and no step of its deletion has been applied. */
export function isIntact(volume: RawObject | undefined, manifest: RawObject): boolean {
    const policyOf = ({ spec }: RawObject): unknown => objectOrEmpty(spec)["persistentVolumeReclaimPolicy"];
    // The static provisioner creates a deleted volume again under the same name, without its claim.
    const claimOf = ({ spec }: RawObject): unknown => objectOrEmpty(objectOrEmpty(spec)["claimRef"])["uid"];
    if (volume === undefined || "deletionTimestamp" in objectOrEmpty(volume["metadata"])) return false;
    return (
        haveSameAffinity(volume, manifest) &&
        policyOf(volume) === policyOf(manifest) &&
        claimOf(volume) === claimOf(manifest)
    );
}
