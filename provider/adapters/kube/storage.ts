import type { RawObject } from "../../model/raw-object";
import {
    GIVEN_UP_ANNOTATION,
    MOVED_FROM_ANNOTATION,
    PROVISIONED_BY_ANNOTATION,
    STATIC_PROVISIONER_PREFIX,
} from "../../model/drains/volume-moves";
import { Collection } from "./collection";
import { CONFLICT, NOT_FOUND } from "./errors";
import { parseManager } from "./managers";
import { parseControllingOwner } from "./owners";
import { parseNodeTerms, parseResources } from "./placement";
import { ignoringStatuses, type KubeRequester, withPreconditions } from "./requester";
import { JsonReader } from "./json-reader";
import type { KubeStorage, Annotations } from "./index";
import type { VolumeAttachment } from "../../model/drains/attachments";
import type { Claim, ObjectName, PersistentVolume } from "../../model/drains/workloads";

const VOLUMES_PATH = "/api/v1/persistentvolumes";
const ATTACHMENTS_PATH = "/apis/storage.k8s.io/v1/volumeattachments";

export class StorageClient implements KubeStorage {
    private readonly allVolumes: Collection<PersistentVolume>;
    private readonly allAttachments: Collection<VolumeAttachment>;
    private readonly allCsiNodes: Collection<ReturnType<typeof parseCsiNode>>;

    constructor(private readonly requester: KubeRequester) {
        this.allVolumes = new Collection(requester, VOLUMES_PATH, parseVolume);
        this.allAttachments = new Collection(requester, ATTACHMENTS_PATH, parseAttachment);
        this.allCsiNodes = new Collection(requester, "/apis/storage.k8s.io/v1/csinodes", parseCsiNode);
    }

    async attachments(): Promise<readonly VolumeAttachment[]> {
        return (await ignoringStatuses([NOT_FOUND], this.allAttachments.read())) ?? [];
    }

    async attachLimits(): ReturnType<KubeStorage["attachLimits"]> {
        return new Map(await ignoringStatuses([NOT_FOUND], this.allCsiNodes.read()));
    }

    claim({ namespace, name }: ObjectName): Promise<Claim | undefined> {
        return this.requester.findRaw(`${claimsPath(namespace)}/${encodeURIComponent(name)}`, parseClaim);
    }

    async deleteClaim({ namespace, name, uid }: ObjectName & { readonly uid: string }): Promise<void> {
        const request = { namespace, name, body: withPreconditions({ uid }) };
        await this.requester.remove(({ core }) => core.deleteNamespacedPersistentVolumeClaim(request));
    }

    volumes(): Promise<readonly PersistentVolume[]> {
        return this.allVolumes.read();
    }

    async createClaim(namespace: string, manifest: RawObject): Promise<void> {
        await ignoringStatuses([CONFLICT], this.requester.writeRaw("POST", claimsPath(namespace), manifest));
    }

    annotateClaim({ namespace, name }: ObjectName, annotations: Annotations): Promise<void> {
        return this.patch(`${claimsPath(namespace)}/${encodeURIComponent(name)}`, { metadata: { annotations } });
    }

    annotateVolume(name: string, annotations: Annotations): Promise<void> {
        return this.patch(volumePath(name), { metadata: { annotations } });
    }

    volume(name: string): ReturnType<KubeStorage["volume"]> {
        return this.requester.findRaw(volumePath(name), (json) => ({ ...parseVolume(json), raw: json as RawObject }));
    }

    async createVolume(manifest: RawObject): Promise<void> {
        await ignoringStatuses([CONFLICT], this.requester.writeRaw("POST", VOLUMES_PATH, manifest));
    }

    async deleteVolumeObject(name: string): Promise<void> {
        const uid = await this.requester.findRaw(volumePath(name), (json) =>
            JsonReader.of(json).object("metadata").requiredString("uid"),
        );
        if (uid === undefined) return;
        await this.patch(volumePath(name), { metadata: { uid }, spec: { persistentVolumeReclaimPolicy: "Retain" } });
        await this.requester.remove(({ core }) =>
            core.deletePersistentVolume({ name, body: withPreconditions({ uid }) }),
        );
        // Kubernetes restores the finalizer of a volume that is not yet being deleted.
        await this.patch(volumePath(name), { metadata: { uid, finalizers: null } });
    }

    provisionerOf(storageClass: string): Promise<string | undefined> {
        const path = `/apis/storage.k8s.io/v1/storageclasses/${encodeURIComponent(storageClass)}`;
        return this.requester.findRaw(path, (json) => JsonReader.of(json).requiredString("provisioner"));
    }

    private async patch(path: string, change: RawObject): Promise<void> {
        await ignoringStatuses([NOT_FOUND], this.requester.writeRaw("PATCH", path, change));
    }
}

function claimsPath(namespace: string): string {
    return `/api/v1/namespaces/${encodeURIComponent(namespace)}/persistentvolumeclaims`;
}

function volumePath(name: string): string {
    return `${VOLUMES_PATH}/${encodeURIComponent(name)}`;
}

function parseClaim(json: unknown): Claim {
    const metadata = JsonReader.of(json).object("metadata");
    const isOwnedByPod = metadata.list("ownerReferences").some((owner) => owner.string("kind") === "Pod");
    return {
        uid: metadata.requiredString("uid"),
        volumeName: JsonReader.of(json).object("spec").string("volumeName") || undefined,
        isDisposable: isOwnedByPod || metadata.has("deletionTimestamp"),
        isOwnedByPod,
        owner: parseControllingOwner(metadata),
        labels: metadata.stringMap("labels"),
        requestedBytes:
            parseResources(JsonReader.of(json).object("spec").object("resources"), "requests")["storage"] ?? 0,
        raw: json as RawObject,
    };
}

export function parseVolume(json: unknown): PersistentVolume {
    const volume = JsonReader.of(json);
    const [metadata, spec] = [volume.object("metadata"), volume.object("spec")];
    const claim = spec.object("claimRef");
    const isBound = spec.has("claimRef") && volume.object("status").string("phase") === "Bound";
    const isAvailable = volume.object("status").string("phase") === "Available";
    const givenUpUid = metadata.stringMap("annotations")[GIVEN_UP_ANNOTATION];
    const isGivenUp =
        metadata.has("deletionTimestamp") || (givenUpUid !== undefined && givenUpUid === claim.string("uid"));
    const isReleased = volume.object("status").string("phase") === "Released" && !isGivenUp;
    const storageClass = spec.string("storageClassName");
    const driver = spec.object("csi").string("driver");
    const movedFrom = metadata.stringMap("annotations")[MOVED_FROM_ANNOTATION];
    const provisioner = metadata.stringMap("annotations")[PROVISIONED_BY_ANNOTATION];
    const manager = parseManager(metadata);
    const hostSource = ["local", "hostPath"].find((source) => spec.has(source));
    return {
        name: metadata.requiredString("name"),
        createdAt: Date.parse(metadata.time("creationTimestamp") ?? "") || 0,
        nodeSelectorTerms: parseNodeTerms(spec.object("nodeAffinity").object("required")),
        ...(storageClass && { storageClass }),
        ...(provisioner?.startsWith(STATIC_PROVISIONER_PREFIX) && { isDiscovered: true }),
        ...(driver && { driver }),
        ...(manager && { manager }),
        ...(movedFrom && { movedFrom }),
        ...(spec.string("volumeMode") === "Block" && { isBlock: true }),
        ...(spec.string("persistentVolumeReclaimPolicy") === "Retain" && { isRetained: true }),
        ...(isReleased && { isReleased }),
        ...(isAvailable && { availableBytes: parseResources(spec, "capacity")["storage"] ?? 0 }),
        ...(hostSource && { hostPath: spec.object(hostSource).string("path") ?? "" }),
        ...(isBound && { claim: `${claim.requiredString("namespace")}/${claim.requiredString("name")}` }),
    };
}

function parseCsiNode(json: unknown): [nodeName: string, limits: ReadonlyMap<string, number | undefined>] {
    const node = JsonReader.of(json);
    const drivers = node.object("spec").list("drivers");
    const limits = drivers.map(
        (one) => [one.requiredString("name"), one.object("allocatable").integer("count")] as const,
    );
    return [node.object("metadata").requiredString("name"), new Map(limits)];
}

function parseAttachment(json: unknown): VolumeAttachment {
    const object = JsonReader.of(json);
    const [spec, status] = [object.object("spec"), object.object("status")];
    return {
        name: object.object("metadata").requiredString("name"),
        nodeName: spec.requiredString("nodeName"),
        driver: spec.requiredString("attacher"),
        persistentVolume: spec.object("source").string("persistentVolumeName"),
        error: status.object("detachError").string("message") ?? status.object("attachError").string("message"),
    };
}
