/** The directories of persistent volumes on one host. */
import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { DIRECTORY_CONTENTS, type DirectoryFacts, type VolumeDirectory } from "../../model/volume-moves";
import { variablesOf, VolumeCopier } from "./volume-copier";

export class HostVolumes extends VolumeCopier {
    /** The type of the file system, as `stat -f` names it. */
    async fileSystemOf(path: string, deadline: Deadline): Promise<string> {
        return (await this.readFields({ path, claimUid: "" }, "", deadline)).get("type") ?? "";
    }

    async describe(directory: VolumeDirectory, deadline: Deadline): Promise<DirectoryFacts> {
        const fields = await this.readFields(directory, "yes", deadline);
        const content = DIRECTORY_CONTENTS.find((known) => known === fields.get("content"));
        const bytes = (key: string): number => Number.parseInt(fields.get(key) ?? "", 10) * 1024;
        const sizes = { usedBytes: bytes("used"), freeBytes: bytes("free"), totalBytes: bytes("total") };
        if (content === undefined || Object.values(sizes).some(Number.isNaN))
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
            isSystemDisk: fields.has("system"),
            missingTool: fields.get("lacks"),
        };
    }

    private async readFields(
        directory: VolumeDirectory,
        measure: string,
        deadline: Deadline,
    ): Promise<Map<string, string>> {
        const values = { ...variablesOf(directory), MEASURE: measure };
        const output = await this.run("volume-describe", values, `checking ${directory.path}`, deadline);
        const lines = output.toString().split("\n");
        return new Map(lines.map((line) => line.split(" ")).map(([key = "", ...words]) => [key, words.join(" ")]));
    }
}
