/** Simulates the script that describes a volume's directory. */
import { isWithin } from "../../../../provider/decide/workloads/volumes";
import { parentOf } from "../model/file-system";
import { filesBelow } from "./files";
import type { ScriptHandlers } from "./handler";
import { Directory } from "./volume-copy";

const DISK_MIB = 200_000;
const DISK_INODES = 12_800_000;

export const VOLUME_SCRIPTS = {
    "volume-describe"(host, args) {
        const { path, content, archive } = new Directory(host, args);
        const isOnNetwork = (file: string): boolean => host.networkMounts.some((mount) => isWithin(file, mount));
        const type = `type ${isOnNetwork(path) ? "nfs" : "xfs"}`;
        if (args.get("MEASURE") === "") return [type];
        if (args.get("MEASURE") === "files")
            return filesBelow(host.files, path).some((file) => !isOnNetwork(file) && host.files.text(file) !== "")
                ? [type]
                : [type, "no-files"];
        const usedKiB = content === "copy" || content === "data" ? Math.ceil(archive.length / 1024) : 0;
        const freeMiB = host.volumes.get(parentOf(path)) ?? host.options.diskFreeMiB ?? DISK_MIB / 2;
        return [
            type,
            `content ${content}`,
            `kib ${usedKiB} ${freeMiB * 1024} ${DISK_MIB * 1024}`,
            `inodes ${usedKiB === 0 ? 0 : host.files.list(path).length + 1} ${DISK_INODES / 2} ${DISK_INODES}`,
            "device 8:1",
            "mount /",
            "nodefs",
            "imagefs",
        ];
    },
} satisfies ScriptHandlers;
