/** The directories of persistent volumes on one host. */
import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import {
    DIRECTORY_CONTENTS,
    type DirectoryFacts,
    NETWORK_FILE_SYSTEMS,
    type Usage,
    type VolumeDirectory,
} from "../../model/drains/volume-moves";
import { parseEvictionThresholds } from "./eviction-thresholds";
import { variablesOf, VolumeCopier } from "./volume-copier";

export class HostVolumes extends VolumeCopier {
    /** The type of the file system, as `stat -f` names it. */
    async fileSystemOf(path: string, deadline: Deadline): Promise<string> {
        return (await this.readFields({ path, claimUid: "" }, "", deadline)).get("type") ?? "";
    }

    /** True if the path is or contains a regular file that is neither empty nor on a network file system. */
    async hasLocalFiles(path: string, deadline: Deadline): Promise<boolean> {
        return !(await this.readFields({ path, claimUid: "" }, "files", deadline)).has("no-files");
    }

    async describe(directory: VolumeDirectory, deadline: Deadline): Promise<DirectoryFacts> {
        const fields = await this.readFields(directory, "yes", deadline);
        const content = DIRECTORY_CONTENTS.find((known) => known === fields.get("content"));
        const words = (key: string): string[] => fields.get(key)?.split(" ") ?? [];
        const decode = (word: string): string => Buffer.from(word, "base64").toString();
        const usage = (key: string, factor: number): Usage => {
            const [used = NaN, free = NaN, total = NaN] = words(key).map((word) => Number.parseInt(word, 10) * factor);
            return { used, free, total };
        };
        const sizes = { bytes: usage("kib", 1024), inodes: usage("inodes", 1) };
        if (
            content === undefined ||
            Object.values(sizes).some(({ used, free, total }) => Number.isNaN(used + free + total))
        )
            throw new CommandError({
                stage: `checking ${directory.path}`,
                host: this.address,
                what: "unexpected output",
            });
        return {
            ...sizes,
            content,
            fileSystem: fields.get("type") ?? "",
            device: fields.get("device") ?? "",
            mountPoint: fields.get("mount") ?? "/",
            isMountPoint: fields.has("mounted"),
            isReadOnly: fields.has("read-only"),
            missingMount: fields.get("unmounted"),
            thresholds: parseEvictionThresholds(
                words("kubelet-files").map(decode),
                decode(fields.get("kubelet-flags") ?? "").split("\n"),
                ["nodefs", "imagefs"].filter((role) => fields.has(role)),
            ),
            missingTool: fields.get("lacks"),
        };
    }

    private async readFields(
        directory: VolumeDirectory,
        measure: string,
        deadline: Deadline,
    ): Promise<Map<string, string>> {
        const values = { ...variablesOf(directory), MEASURE: measure, NETWORK_TYPES: NETWORK_FILE_SYSTEMS.join(" ") };
        const output = await this.run("volume-describe", values, `checking ${directory.path}`, deadline);
        const lines = output.toString().split("\n");
        return new Map(lines.map((line) => line.split(" ")).map(([key = "", ...words]) => [key, words.join(" ")]));
    }
}
