/** Reads the content of manifests by checksum, from a controller or from a `files` input, and at most once. */
import { readFile } from "node:fs/promises";
import { parseManifestObjects } from "../../adapters/k0s/manifest-objects";
import type { Deadline } from "../../basics/deadline";
import type { Checksums } from "../../decide/manifests/stack-facts";
import type { FileInputs } from "../../model/program/manifest";
import { manifestsAmong, manifestsDirectory, type ObjectId } from "../../model/machine/manifest-files";
import { sha256OfInput } from "../files/managed-files";
import { type HostManifests, readManifest } from "./read-manifests";

export class ManifestContents {
    private readonly readers = new Map<string, () => Promise<Buffer>>();
    private readonly contents = new Map<string, Buffer>();
    private readonly objects = new Map<string, readonly ObjectId[] | undefined>();

    constructor(hosts: readonly HostManifests[], deadline: Deadline) {
        for (const manifests of hosts)
            for (const [name, { sha256 }] of Object.entries(manifests.files))
                this.readers.set(sha256, () => readManifest(manifests, name, deadline));
    }

    /** Makes the manifests of a `files` input available, and returns their checksums. */
    async addInput({ files, dataDir }: FileInputs): Promise<Checksums> {
        const checksums: Record<string, string> = {};
        for (const [name, file] of Object.entries(manifestsAmong(files, dataDir))) {
            const sha256 = (checksums[name] = await sha256OfInput(`${manifestsDirectory(dataDir)}/${name}`, file));
            const { source, content = "" } = file;
            this.readers.getOrInsert(sha256, async () =>
                source === undefined ? Buffer.from(content) : readFile(source),
            );
        }
        return checksums;
    }

    /** Throws for an unknown checksum: k0s would take empty content as the order to delete the manifest's objects. */
    async read(sha256: string): Promise<Buffer> {
        const read = this.readers.get(sha256);
        if (read === undefined)
            throw new Error(`no controller and no input has a manifest with the checksum "${sha256}"`);
        const content = this.contents.get(sha256) ?? (await read());
        this.contents.set(sha256, content);
        return content;
    }

    /** Undefined for an unreadable file. */
    async objectsIn(sha256: string): Promise<readonly ObjectId[] | undefined> {
        if (!this.objects.has(sha256)) this.objects.set(sha256, parseManifestObjects(await this.read(sha256)));
        return this.objects.get(sha256);
    }
}
