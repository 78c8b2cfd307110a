/** The invariants that protect what the provider does not own: manual changes, other MkeConfig hosts and backups. */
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

/** Only retention removes an archive's last copy. The disks of replaced machines still count, because a fault took them. */
export function backupsStay(checker: Checker): Invariant {
    const disks = new Set<Disk>();
    let earlier = new Map<Disk, string[]>();
    const check = (): void => {
        for (const { files } of checker.sim.hosts) if (files.isDirectory(BACKUP_DIRECTORY)) disks.add(files);
        const current = new Map(disks.values().map((disk) => [disk, listArchives(disk)]));
        const existing = new Set([...current.values()].flat());
        for (const [disk, names] of earlier)
            for (const name of names)
                if (!existing.has(name) && !hasExpired(name, current.get(disk) ?? []))
                    checker.report(`the last copy of the backup ${name} was deleted, and not by retention`);
        earlier = current;
    };
    return {
        onEvent({ kind }) {
            if (kind === "program") check();
        },
        afterCommand: check,
    };
}

function listArchives(disk: Disk): string[] {
    return disk.list(BACKUP_DIRECTORY).filter((name) => name.endsWith(".tar.gz"));
}

/** Retention keeps the archive that was just written, whatever its time, the newest others, and those before upgrades. */
function hasExpired(name: string, remaining: readonly string[]): boolean {
    const newer = remaining.filter((other) => other > name);
    return !name.includes("-upgrade.") && remaining.length >= RETAINED_BACKUPS && newer.length >= RETAINED_BACKUPS - 1;
}
