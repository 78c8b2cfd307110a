import { parseSelectorRequirements } from "./budgets";
import type { KubeRequester, CustomKind } from "./requester";
import { JsonReader } from "./json-reader";
import type { KubeStorage, VolumeAttachment } from "./index";
import type { PersistentVolume } from "../../model/workloads";

const ATTACHMENTS: CustomKind = { group: "storage.k8s.io", version: "v1", plural: "volumeattachments" };

export class StorageClient implements KubeStorage {
    constructor(private readonly requester: KubeRequester) {}

    /** VolumeAttachments have no field selector for the Node, so all of them are listed. */
    async attachmentsOn(nodeName: string): Promise<readonly VolumeAttachment[]> {
        const attachments = await this.requester.listCustom(ATTACHMENTS, parseAttachment);
        return attachments.filter(({ node }) => node === nodeName).map(({ attachment }) => attachment);
    }

    async volumeOfClaim(namespace: string, name: string): Promise<string | undefined> {
        const claim = await this.requester.find(({ core }) =>
            core.readNamespacedPersistentVolumeClaim({ namespace, name }),
        );
        return claim?.spec?.volumeName;
    }

    volumes(): Promise<readonly PersistentVolume[]> {
        return this.requester.listRaw("/api/v1/persistentvolumes", parseVolume);
    }

    volume(name: string): Promise<PersistentVolume | undefined> {
        const path = `/api/v1/persistentvolumes/${encodeURIComponent(name)}`;
        return this.requester.find(async ({ get }) => parseVolume(JSON.parse(await get(path))));
    }
}

function parseVolume(json: unknown): PersistentVolume {
    const volume = JsonReader.of(json);
    const spec = volume.object("spec");
    const claim = spec.object("claimRef");
    const isBound = spec.has("claimRef") && volume.object("status").string("phase") === "Bound";
    return {
        name: volume.object("metadata").requiredString("name"),
        isHostPath: spec.has("local") || spec.has("hostPath"),
        nodeSelectorTerms: spec
            .object("nodeAffinity")
            .object("required")
            .list("nodeSelectorTerms")
            .map(parseSelectorRequirements),
        ...(isBound && { claim: `${claim.requiredString("namespace")}/${claim.requiredString("name")}` }),
    };
}

function parseAttachment(json: unknown): { readonly node: string; readonly attachment: VolumeAttachment } {
    const object = JsonReader.of(json);
    const spec = object.object("spec");
    const name = object.object("metadata").requiredString("name");
    const persistentVolume = spec.object("source").string("persistentVolumeName");
    return { node: spec.requiredString("nodeName"), attachment: { name, persistentVolume } };
}
