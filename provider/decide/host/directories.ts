/**
 * Removing a node resets its host, which empties the directories that the inputs `dataDir` and `kubeletRootDir` specify
 * (safety.md 15). These checks keep a reset away from the wrong directories and from other applications' files.
 */
import { adviceText } from "../../basics/errors";
import { formatList } from "../../basics/text";
import type { Directories } from "../../model/host";
import { posix } from "node:path";
import type { DataFacts, HostFacts, UnitFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import type { ReachableSituation } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";
import { ownershipMarkerOf } from "../identity/identity";
import { k0sUnitOf } from "../identity/scenario";
import { lastFlagValue, DATA_DIR } from "../../model/machine/flags";

/**
 * The directories that k0s actually uses, according to `k0s status` or else the flags of the k0s service. Undefined if
 * k0s does not respond and has no service.
 */
export function runningDirectories(host: HostFacts): Directories | undefined {
    return reportedDirectories(host)[0]?.directories;
}

/**
 * Refuses if k0s uses other directories than the inputs specify. For example, k0s runs in /data/k0s while `dataDir` is
 * /var/lib/k0s. A reset would empty /var/lib/k0s, and leave the node's data and the cluster's keys in /data/k0s.
 */
export function refuseDirectoryMismatch({
    role,
    host,
}: Pick<ReachableSituation, "role" | "host">): Refusal | undefined {
    const [mismatch] = reportedDirectories(host)
        .map(({ source, directories }) => ({ source, mismatches: diffDirectories(host.data, role, directories) }))
        .filter(({ mismatches }) => mismatches.length > 0);
    if (mismatch === undefined) return undefined;
    const descriptions = mismatch.mismatches.map(
        ({ name, running, declared }) => `${name} is ${running}, the program specifies ${declared}`,
    );
    const correctedInputs = mismatch.mismatches
        .map(({ name, running }) => `${name}: ${JSON.stringify(running)}`)
        .join(", ");
    return {
        ...refuse(
            "the directories that k0s uses differ from the program",
            [`${mismatch.source}: ${descriptions.join("; ")}`],
            { concern: "unfit-host", topic: "directories" },
        ),
        advice: adviceText([
            `Set ${correctedInputs}.`,
            "If the node is already in state, run `pulumi refresh` first, so that this change is an update and " +
                "not a replacement.",
        ]),
    };
}

/**
 * Returns a reason to suspect that etcd keeps its data outside k0s's data directory. Returns undefined if the database
 * is in the default place (`etcdDatabase`), or if k0s.yaml sets no custom etcd directory.
 */
export function describeCustomEtcdDir({ etcdDatabase, etcdDirectories }: DataFacts): string | undefined {
    if (etcdDatabase || etcdDirectories?.length === 0) return undefined;
    return etcdDirectories === undefined
        ? "its k0s.yaml cannot be read and may specify a custom etcd data directory"
        : `its k0s.yaml places the etcd data in ${etcdDirectories.join(", ")}`;
}

/** Describes the files that neither k0s nor pulumi-mke created, in the directories that a reset empties. */
export function describeForeignContent({ data }: HostFacts): string[] {
    const { dir, foreignEntries, foreignKubeletEntries } = data;
    const descriptions: string[] = [];
    if (foreignEntries.length > 0) descriptions.push(`${dir} holds ${formatList(foreignEntries)}`);
    if (foreignKubeletEntries.length > 0)
        descriptions.push(`kubeletRootDir holds ${formatList(foreignKubeletEntries)}`);
    return descriptions;
}

const FOREIGN_CONTENT = "a reset would delete files that neither k0s nor pulumi-mke created";

/** Refuses a join if the directories contain unknown files, which suggest that another application uses them. */
export function refuseForeignContent(host: HostFacts): Refusal | undefined {
    const evidence = describeForeignContent(host);
    if (evidence.length === 0) return undefined;
    return {
        ...refuse(FOREIGN_CONTENT, evidence, { concern: "unfit-host", topic: "directories" }),
        advice: "Move them elsewhere, or delete them.",
    };
}

/**
 * Refuses a reset if `kubeletRootDir` holds unknown files and nothing on the host confirms that k0s used that
 * directory. The files may belong to another application, and a reset would move them to /var/lib/pulumi-mke/preserved.
 */
export function refuseUnconfirmedKubeletRoot(host: HostFacts): Refusal | undefined {
    const { foreignKubeletEntries } = host.data;
    // An interrupted operation also counts as confirmation, because it may have removed the k0s service. Such an
    // operation is recorded in the marker.
    const isConfirmed = runningDirectories(host) !== undefined || ownershipMarkerOf(host)?.operation !== undefined;
    if (isConfirmed || foreignKubeletEntries.length === 0) return undefined;
    const what = "cannot confirm that kubeletRootDir belongs to this node: the k0s service no longer exists";
    return {
        ...refuse(what, [`kubeletRootDir holds ${formatList(foreignKubeletEntries)}`], {
            concern: "unfit-host",
            topic: "directories",
        }),
        advice: "Move these files out of the directory, then run again.",
    };
}

interface DirectoryReport {
    readonly source: string;
    readonly directories: Directories;
}

/** Lists the directories according to `k0s status`, if k0s responds, and then according to the service, if any. */
function reportedDirectories(host: HostFacts): DirectoryReport[] {
    const { status } = host;
    const unit = k0sUnitOf(host);
    const reports: DirectoryReport[] = [];
    if (status.state === "responding") {
        const directories = normalizeDirectories(status.dataDir, status.kubeletRootDir);
        reports.push({ source: "k0s status", directories });
    }
    if (unit !== undefined) reports.push({ source: "its service", directories: directoriesFromUnit(unit) });
    return reports;
}

function directoriesFromUnit({ args }: UnitFacts): Directories {
    const dataDir = lastFlagValue(args, "--data-dir") ?? DATA_DIR;
    return normalizeDirectories(dataDir, lastFlagValue(args, "--kubelet-root-dir") ?? `${dataDir}/kubelet`);
}

function normalizeDirectories(dataDir: string, kubeletRootDir: string | undefined): Directories {
    return {
        dataDir: normalizePath(dataDir),
        kubeletRootDir: kubeletRootDir === undefined ? undefined : normalizePath(kubeletRootDir),
    };
}

function normalizePath(text: string): string {
    return posix.normalize(text).replace(/(?<=.)\/$/, "");
}

interface DirectoryDifference {
    readonly name: keyof Directories;
    readonly running: string;
    readonly declared: string;
}

/**
 * Compares the directories from the inputs (`dir`, `kubeletRoot`) with the directories that k0s uses (`running`). The
 * role "controller" has no kubelet, so its kubelet root is ignored, whatever k0s reports.
 */
function diffDirectories({ dir, kubeletRoot }: DataFacts, role: Role, running: Directories): DirectoryDifference[] {
    const declared: Directories = normalizeDirectories(dir, kubeletRoot ?? `${dir}/kubelet`);
    // A default kubelet root is derived from `dataDir`, so report only `dataDir`: correcting it fixes both.
    const isDefaultRoot = kubeletRoot === undefined && running.kubeletRootDir === `${running.dataDir}/kubelet`;
    const namesToCompare: (keyof Directories)[] = ["dataDir"];
    if (role !== "controller" && !isDefaultRoot) namesToCompare.push("kubeletRootDir");
    const differences: DirectoryDifference[] = [];
    for (const name of namesToCompare) {
        const runningPath = running[name];
        const declaredPath = declared[name];
        if (runningPath === undefined || declaredPath === undefined) continue;
        if (runningPath !== declaredPath) differences.push({ name, running: runningPath, declared: declaredPath });
    }
    return differences;
}
