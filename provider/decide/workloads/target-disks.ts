/** Decides whether a host's disks can hold the volumes that move there. */
import { formatMessage } from "../../basics/message";
import { formatCount, formatMiB } from "../../basics/text";
import type { DirectoryFacts } from "../../model/drains/volume-moves";

const VOLATILE_FILE_SYSTEMS = ["tmpfs", "ramfs"];
/** These can be local or shared, or are shared without a network protocol. As `stat -f` names them. */
const AMBIGUOUS_FILE_SYSTEMS = /^(fuse|v9fs|vboxsf|gfs|ocfs2)/;
const FORMATS = { bytes: formatMiB, inodes: (count: number): string => formatCount(Math.ceil(count), "inode") };

/** A volume's directory on both hosts. */
export interface Allocation {
    readonly path: string;
    readonly source: DirectoryFacts;
    readonly target: DirectoryFacts;
}

/** True if other hosts may have the same files, although `isNetworkFileSystem` is false. */
export function mayBeSharedFileSystem(type: string): boolean {
    return AMBIGUOUS_FILE_SYSTEMS.test(type);
}

/** Why the copy would not last on the target's disk. A later mount would hide it, for example. */
export function findWrongDisk({ path, source, target }: Allocation): string | undefined {
    if (target.missingMount !== undefined) return `${target.missingMount} is in /etc/fstab, but is not mounted`;
    if (source.isMountPoint && !target.isMountPoint)
        return `${path} is a mount point only on the old host: mount its disk, or bind-mount a directory there`;
    if (target.isReadOnly) return `${path} is on a read-only file system`;
    // Discarding such a "copy" would delete the volume.
    if ([source, target].every(({ content, fileSystem }) => content === "empty" && mayBeSharedFileSystem(fileSystem)))
        return `${path} is on ${target.fileSystem}, and may be one directory on both hosts`;
    const isVolatile = ({ fileSystem }: DirectoryFacts): boolean => VOLATILE_FILE_SYSTEMS.includes(fileSystem);
    return isVolatile(target) && !isVolatile(source) ? `${path} is in memory, on ${target.fileSystem}` : undefined;
}

/** Only a warning, because the new host may simply have fewer partitions. */
export function describeMoveToRootDisk({ path, source, target }: Allocation, nodeName: string): string[] {
    if (source.mountPoint === "/" || target.mountPoint !== "/") return [];
    return [
        formatMessage({
            what: `${path} moves to the root file system of ${nodeName}`,
            evidence: `The old host has a disk at ${source.mountPoint}; mounting one there later would hide the data.`,
        }),
    ];
}

/** `allocations` are all that this drain plans on one Node. The clause's subject is that Node. */
export function findLackOfSpace(allocations: readonly Allocation[]): string | undefined {
    for (const { target: disk } of allocations) {
        const sharing = allocations.filter(({ target }) => target.device === disk.device);
        const lack = findLackOf("bytes", disk, sharing) ?? findLackOf("inodes", disk, sharing);
        if (lack !== undefined) return lack;
    }
    return undefined;
}

function findLackOf(
    unit: "bytes" | "inodes",
    disk: DirectoryFacts,
    allocations: readonly Allocation[],
): string | undefined {
    const { free, total } = disk[unit];
    // Btrfs, for example, has no fixed number of inodes.
    if (unit === "inodes" && total === 0) return undefined;
    const needed = allocations.reduce(
        (sum, { source, target }) => sum + Math.max(0, source[unit].used - target[unit].used),
        0,
    );
    const [reserve] = disk.thresholds
        .filter((threshold) => threshold.unit === unit)
        .map(({ text, amount, isShare }) => ({ text, amount: isShare ? amount * total : amount }))
        .sort((a, b) => b.amount - a.amount);
    if (needed + (reserve?.amount ?? 0) <= free) return undefined;
    const format = FORMATS[unit];
    const forKubelet = reserve ? ` plus ${format(reserve.amount)} for the kubelet's \`${reserve.text}\`` : "";
    return `has ${format(free)} free, and needs ${format(needed)}${forKubelet}`;
}
