/** The invariants that protect what the provider does not own: manual changes, other MkeConfig hosts and backups. */
import { posix } from "node:path";
import { BACKUP_DIRECTORY } from "../../../../provider/stages/membership/backup-archive";
import { RESOURCES, type SimHost } from "../../sim";
import { MKE_CONFIGS } from "../../sim/mke";
import type { Checker, Invariant } from "../checker";

/** A host in MkeConfig that no stack manages. */
export const FOREIGN_HOST = "10.9.9.9";
/** An administrator's file, which exists on every machine. */
const MANUAL_FILE = "/etc/k0s/by-hand.txt";
const RETAINED_BACKUPS = 5;

/** A wiped machine gets a new `files` object, so the object's identity tells a wipe from a deleted file. */
type Disk = SimHost["files"];

export function manualChangesStay(checker: Checker): Invariant {
    const { sim, faults } = checker;
    const hosts = [...sim.hosts];
    const disks = new Set<Disk>();
    /** Writes the administrator's file to each new disk, and requires the file on all other disks. */
    const checkFiles = (): void => {
        for (const { name, files } of hosts) {
            if (!disks.has(files)) files.write(MANUAL_FILE, "mine");
            disks.add(files);
            checker.require(files.isFile(MANUAL_FILE), `an administrator's file on ${name} was deleted`);
        }
    };
    checkFiles();
    return {
        afterCommand() {
            const { store } = sim.cluster;
            for (const { node: changedNode, title, isPresent } of faults.manualChanges) {
                const node = store.get(RESOURCES.nodes, changedNode.name);
                if (node !== undefined && node.metadata.uid === changedNode.uid)
                    checker.require(isPresent(node), `an administrator's ${title} on ${changedNode.name} was removed`);
            }
            checkFiles();
            for (const { spec } of store.list(MKE_CONFIGS)) {
                const entries = (spec?.["hosts"] ?? []) as { readonly ssh: { readonly address: string } }[];
                const isListed = entries.some(({ ssh }) => ssh.address === FOREIGN_HOST);
                checker.require(isListed, "an unmanaged host was removed from MkeConfig");
            }
        },
    };
}

export function backupsStay(checker: Checker): Invariant {
    /** `seen` holds every archive that the directory has ever had. */
    const disks = new Map<Disk, { readonly host: SimHost; readonly directory: string; readonly seen: Set<string> }>();
    const moved = new Set<string>();
    const check = (): void => {
        for (const [disk, { host, directory, seen }] of disks) {
            if (host.files !== disk) continue;
            const archives = disk.list(directory).filter((name) => name.endsWith(".tar.gz"));
            for (const name of archives) seen.add(name);
            // A removal has moved these, and the other controller prunes them as its own.
            for (const name of moved) if (!archives.includes(name)) seen.delete(name);
            const expected = Math.min(seen.size, RETAINED_BACKUPS);
            if (archives.length < expected)
                checker.report(`only ${archives.length} of the last ${expected} backups remain on ${host.name}`);
        }
    };
    return {
        onEvent({ kind, detail, host: name = "", values }) {
            const file = values?.["FILE"] ?? "";
            if (detail === "upload-finish" && file.startsWith(`${BACKUP_DIRECTORY}/`)) moved.add(posix.basename(file));
            if (kind !== "program" || detail !== "backup") return;
            const host = checker.sim.getHost(name);
            const seen = disks.get(host.files)?.seen ?? new Set();
            disks.set(host.files, { host, directory: values?.["DIRECTORY"] ?? "", seen });
            check();
        },
        afterCommand: check,
    };
}
