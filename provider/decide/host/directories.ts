import type { Directories } from "../../model/host";
import { posix } from "node:path";
import type { DataFacts, HostFacts, UnitFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { type Refusal, refuse } from "../plans/refusal";
import { markerOf } from "../state/identity";
import { unitOf } from "../state/scenario";
import { flagValue } from "../../model/flags";

/** k0s's default data directory (k0s 1.36.3, pkg/constant). */
export const DATA_DIR = "/var/lib/k0s";

/**
 * The directories that k0s actually uses, from its status or else its service's flags. Undefined if neither exists, in
 * which case nothing is compared.
 */
export function runningDirectories(host: HostFacts): Directories | undefined {
    return reportedDirectories(host)[0]?.directories;
}

/**
 * Refuses if k0s uses other directories than the inputs specify. A reset empties those in the inputs (safety.md 15), so
 * it would leave the node's data and the cluster's keys behind, and empty an unrelated directory.
 */
export function refuseOtherDirectories({
    role,
    host,
}: {
    readonly role: Role;
    readonly host: HostFacts;
}): Refusal | undefined {
    const [found] = reportedDirectories(host)
        .map(({ by, directories }) => ({ by, wrong: differences(host.data, role, directories) }))
        .filter(({ wrong }) => wrong.length > 0);
    if (found === undefined) return undefined;
    const words = found.wrong.map(
        ({ name, running, program }) => `${name} is ${running}, the program specifies ${program}`,
    );
    const right = found.wrong.map(({ name, running }) => `${name}: ${JSON.stringify(running)}`).join(", ");
    return {
        ...refuse(
            "the directories that k0s uses differ from the program",
            [`${found.by}: ${words.join("; ")}`],
            "directories",
        ),
        advice:
            `Set ${right}. If the node is already in state, run \`pulumi refresh\` first, so that this change is ` +
            "an update and not a replacement.",
    };
}

/** Why etcd's data may be outside k0s's data directory, or undefined if it cannot be. */
export function etcdElsewhere({ etcdDatabase, etcdDirectories }: DataFacts): string | undefined {
    if (etcdDatabase || etcdDirectories?.length === 0) return undefined;
    return etcdDirectories === undefined
        ? "its k0s.yaml cannot be read and may specify a custom etcd data directory"
        : `its k0s.yaml places the etcd data in ${etcdDirectories.join(", ")}`;
}

/** Describes the files that neither k0s nor pulumi-mke created, in the directories that a reset empties. */
export function foreignContent({ data }: HostFacts): string[] {
    return [
        ...(data.foreign.length > 0 ? [`${data.dir} holds ${data.foreign.join(", ")}`] : []),
        ...(data.foreignKubelet.length > 0 ? [`kubeletRootDir holds ${data.foreignKubelet.join(", ")}`] : []),
    ];
}

const FOREIGN_CONTENT = "a reset would delete files that neither k0s nor pulumi-mke created";

/** Refuses a join if the directories contain unknown files, which suggest that another application uses them. */
export function refuseForeignContent(host: HostFacts): Refusal | undefined {
    const found = foreignContent(host);
    if (found.length === 0) return undefined;
    return { ...refuse(FOREIGN_CONTENT, found, "directories"), advice: "Move them elsewhere, or delete them." };
}

/**
 * Refuses a reset if `kubeletRootDir` holds unknown files and nothing on the host confirms that k0s used that directory
 * (no service, status or interrupted operation). A reset would move those files away, although they may belong to
 * another application.
 */
export function refuseUnconfirmedKubeletRoot(host: HostFacts): Refusal | undefined {
    const { foreignKubelet } = host.data;
    const isConfirmed = runningDirectories(host) !== undefined || markerOf(host)?.operation !== undefined;
    if (isConfirmed || foreignKubelet.length === 0) return undefined;
    const what = "cannot confirm that kubeletRootDir belongs to this node: the k0s service no longer exists";
    return {
        ...refuse(what, [`kubeletRootDir holds ${foreignKubelet.join(", ")}`], "directories"),
        advice: "Move these files out of the directory, then run again.",
    };
}

interface DirectoryReport {
    readonly by: string;
    readonly directories: Directories;
}

function reportedDirectories(host: HostFacts): DirectoryReport[] {
    const { status } = host;
    const unit = unitOf(host);
    return [
        ...(status.state === "answers"
            ? [{ by: "k0s status", directories: normalDirectories(status.dataDir, status.kubeletRootDir) }]
            : []),
        ...(unit === undefined ? [] : [{ by: "its service", directories: startedWith(unit) }]),
    ];
}

function startedWith({ args }: UnitFacts): Directories {
    const dataDir = flagValue(args, "--data-dir") ?? DATA_DIR;
    return normalDirectories(dataDir, flagValue(args, "--kubelet-root-dir") ?? `${dataDir}/kubelet`);
}

function normalDirectories(dataDir: string, kubeletRootDir: string | undefined): Directories {
    return { dataDir: path(dataDir), kubeletRootDir: kubeletRootDir === undefined ? undefined : path(kubeletRootDir) };
}

function path(text: string): string {
    return posix.normalize(text).replace(/(?<=.)\/$/, "");
}

interface Difference {
    readonly name: keyof Directories;
    readonly running: string;
    readonly program: string;
}

/** The kubelet root is ignored for a controller without a kubelet, whatever k0s reports. */
function differences({ dir, kubeletRoot }: DataFacts, role: Role, running: Directories): Difference[] {
    const program: Directories = normalDirectories(dir, kubeletRoot ?? `${dir}/kubelet`);
    // A default kubelet root is derived from `dataDir`, so report only `dataDir`: correcting it fixes both.
    const isDefaultRoot = kubeletRoot === undefined && running.kubeletRootDir === `${running.dataDir}/kubelet`;
    const names =
        role === "controller" || isDefaultRoot ? (["dataDir"] as const) : (["dataDir", "kubeletRootDir"] as const);
    return names.flatMap((name) => {
        const [actual, wanted] = [running[name], program[name]];
        return actual === undefined || wanted === undefined || actual === wanted
            ? []
            : [{ name, running: actual, program: wanted }];
    });
}
