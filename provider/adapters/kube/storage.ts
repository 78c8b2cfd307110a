import { requirementsOf } from "./budgets";
import type { Calls, CustomKind } from "./calls";
import { Fields } from "./fields";
import type { KubeStorage, VolumeAttachment } from "./index";
import type { PersistentVolume } from "../../model/workloads";

const ATTACHMENTS: CustomKind = { group: "storage.k8s.io", version: "v1", plural: "volumeattachments" };

export class StorageClient implements KubeStorage {
    constructor(private readonly calls: Calls) {}

    /** VolumeAttachments have no field selector for the Node, so all of them are listed. */
    async attachmentsOn(nodeName: string): Promise<readonly VolumeAttachment[]> {
        const all = await this.calls.listCustom(ATTACHMENTS, parseAttachment);
        return all.filter(({ node }) => node === nodeName).map(({ attachment }) => attachment);
    }

    async volumeOfClaim(namespace: string, name: string): Promise<string | undefined> {
        const claim = await this.calls.find(({ core }) =>
            core.readNamespacedPersistentVolumeClaim({ namespace, name }),
        );
        return claim?.spec?.volumeName;
    }

    volumes(): Promise<readonly PersistentVolume[]> {
        return this.calls.listAt("/api/v1/persistentvolumes", parseVolume);
    }

    volume(name: string): Promise<PersistentVolume | undefined> {
        const path = `/api/v1/persistentvolumes/${encodeURIComponent(name)}`;
        return this.calls.find(async ({ get }) => parseVolume(JSON.parse(await get(path))));
    }
}

function parseVolume(json: unknown): PersistentVolume {
    const volume = Fields.of(json);
    const spec = volume.inner("spec");
    const claim = spec.inner("claimRef");
    const isBound = spec.has("claimRef") && volume.inner("status").text("phase") === "Bound";
    return {
        name: volume.inner("metadata").needed("name"),
        isHostPath: spec.has("local") || spec.has("hostPath"),
        nodeTerms: spec.inner("nodeAffinity").inner("required").list("nodeSelectorTerms").map(requirementsOf),
        ...(isBound && { claim: `${claim.needed("namespace")}/${claim.needed("name")}` }),
    };
}

function parseAttachment(json: unknown): { readonly node: string; readonly attachment: VolumeAttachment } {
    const object = Fields.of(json);
    const spec = object.inner("spec");
    const name = object.inner("metadata").needed("name");
    const persistentVolume = spec.inner("source").text("persistentVolumeName");
    return { node: spec.needed("nodeName"), attachment: { name, persistentVolume } };
}
