import { parseRequirement, parseSelectorRequirements } from "./budgets";
import { Collection } from "./collection";
import { ignoringStatuses, type KubeRequester, withPreconditions } from "./requester";
import { JsonReader } from "./json-reader";
import type { KubeStorage, VolumeAttachment } from "./index";
import type { Claim, ObjectName, PersistentVolume } from "../../model/workloads";

const VOLUMES_PATH = "/api/v1/persistentvolumes";
const ATTACHMENTS_PATH = "/apis/storage.k8s.io/v1/volumeattachments";
const NOT_FOUND = 404;

interface NodeAttachment {
    readonly node: string;
    readonly attachment: VolumeAttachment;
}

export class StorageClient implements KubeStorage {
    private readonly allVolumes: Collection<PersistentVolume>;
    private readonly allAttachments: Collection<NodeAttachment>;

    constructor(private readonly requester: KubeRequester) {
        this.allVolumes = new Collection(requester, VOLUMES_PATH, parseVolume);
        this.allAttachments = new Collection(requester, ATTACHMENTS_PATH, parseAttachment);
    }

    /** VolumeAttachments have no field selector for the Node, so all of them are read. */
    async attachmentsOn(nodeName: string): Promise<readonly VolumeAttachment[]> {
        const attachments = (await ignoringStatuses([NOT_FOUND], this.allAttachments.read())) ?? [];
        return attachments.filter(({ node }) => node === nodeName).map(({ attachment }) => attachment);
    }

    claim({ namespace, name }: ObjectName): Promise<Claim | undefined> {
        const path = [namespace, "persistentvolumeclaims", name].map(encodeURIComponent).join("/");
        return this.requester.find(async ({ get }) => parseClaim(JSON.parse(await get(`/api/v1/namespaces/${path}`))));
    }

    async deleteClaim({ namespace, name, uid }: ObjectName & { readonly uid: string }): Promise<void> {
        const request = { namespace, name, body: withPreconditions({ uid }) };
        await this.requester.remove(({ core }) => core.deleteNamespacedPersistentVolumeClaim(request));
    }

    volumes(): Promise<readonly PersistentVolume[]> {
        return this.allVolumes.read();
    }
}

function parseClaim(json: unknown): Claim {
    const metadata = JsonReader.of(json).object("metadata");
    const isOwnedByPod = metadata.list("ownerReferences").some((owner) => owner.string("kind") === "Pod");
    return {
        uid: metadata.requiredString("uid"),
        volumeName: JsonReader.of(json).object("spec").string("volumeName") || undefined,
        isDisposable: isOwnedByPod || metadata.has("deletionTimestamp"),
    };
}

export function parseVolume(json: unknown): PersistentVolume {
    const volume = JsonReader.of(json);
    const [metadata, spec] = [volume.object("metadata"), volume.object("spec")];
    const claim = spec.object("claimRef");
    const isBound = spec.has("claimRef") && volume.object("status").string("phase") === "Bound";
    const hostSource = ["local", "hostPath"].find((source) => spec.has(source));
    return {
        name: metadata.requiredString("name"),
        createdAt: Date.parse(metadata.time("creationTimestamp") ?? "") || 0,
        nodeSelectorTerms: spec
            .object("nodeAffinity")
            .object("required")
            .list("nodeSelectorTerms")
            .map((term) => [...parseSelectorRequirements(term), ...term.list("matchFields").map(parseRequirement)]),
        ...(hostSource && { hostPath: spec.object(hostSource).string("path") ?? "" }),
        ...(isBound && { claim: `${claim.requiredString("namespace")}/${claim.requiredString("name")}` }),
    };
}

function parseAttachment(json: unknown): NodeAttachment {
    const object = JsonReader.of(json);
    const spec = object.object("spec");
    const name = object.object("metadata").requiredString("name");
    const persistentVolume = spec.object("source").string("persistentVolumeName");
    return { node: spec.requiredString("nodeName"), attachment: { name, persistentVolume } };
}
