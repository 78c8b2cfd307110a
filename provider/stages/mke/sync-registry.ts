import {
    CONTAINERD_CONFIG,
    DEFAULT_HOSTS_DIRECTORIES,
    CONTAINERD_DROP_IN_DIR,
    isManagedByK0s,
    parseRegistrySettings,
} from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { formatCount, formatList } from "../../basics/text";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import type { HostOperation } from "../operation";
import {
    type FileOnBothHosts,
    type CopyPlan,
    isManagedFile,
    inspectBothHosts,
    writeCopiedFiles,
    planCopiesOf,
} from "../files/copy-files";
import { nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { readText } from "../files/drop-ins";

const STAGE = "copying registry settings";
/**
 * A containerd hosts directory (`certs.d`) with more files than this is assumed to hold unrelated data, and is not
 * copied.
 */
const MAX_FILES = 500;
const CA_MODE = 0o644;

/**
 * The files that configure containerd's registry access on the helper: the existing controller from which a joining
 * node copies them.
 */
interface RegistryFiles {
    readonly paths: readonly string[];
    readonly hostsDirectories: readonly string[];
    /** Drop-ins without registry settings. */
    readonly unrelatedDropIns: readonly string[];
}

/**
 * Copies the helper's containerd registry settings to the node: drop-ins, hosts directories and the certificates that
 * they name. Also writes the CA of the `registry` input (MKE 4 "Add nodes", "Registry CA sync"). Skips files that k0s
 * generates, and overwrites only files that pulumi-mke created.
 */
export const syncRegistry = stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const { log, cluster } = operation;
    const helperFiles = await findRegistryFiles(operation, deadline);
    const { plan, preservedPaths } = await planCopies(operation, helperFiles.paths, deadline);
    const copiedCount = await writeCopiedFiles(operation, plan, deadline);
    if (preservedPaths.length > 0) log.line(`  the host has its own ${formatList(preservedPaths)}; left as they are`);
    if (helperFiles.unrelatedDropIns.length > 0)
        log.line(`  not registry settings, not copied: ${formatList(helperFiles.unrelatedDropIns)}`);
    const caSummary = await writeInputCa(operation, helperFiles.hostsDirectories, deadline);
    const summary: string[] = [];
    if (copiedCount > 0)
        summary.push(`${formatCount(copiedCount, "file")} copied from ${cluster.helperController.address}`);
    if (caSummary !== undefined) summary.push(caSummary);
    return summary.length === 0 ? nothingToDo("nothing to copy") : summary.join(", ");
});

async function findRegistryFiles(operation: HostOperation, deadline: Deadline): Promise<RegistryFiles> {
    const { helperController } = operation.cluster;
    const dropInPaths = (await helperController.assets.listFiles(CONTAINERD_DROP_IN_DIR, deadline)).filter(
        isContainerdDropIn,
    );
    const configFiles = await Promise.all(
        [...dropInPaths, CONTAINERD_CONFIG].map(async (path) => ({
            path,
            text: await readText(helperController, path, deadline),
        })),
    );
    const settings = await Promise.all(
        configFiles
            .filter(({ path, text }) => path !== CONTAINERD_CONFIG || isCopyableConfig(operation, text))
            .map(async ({ path, text }) => ({ path, ...(await parseRegistrySettings(path, text)) })),
    );
    for (const fileSettings of settings) logInvalidToml(operation, fileSettings, "not copied");
    const registryConfigs = settings.filter(({ hasRegistries }) => hasRegistries);
    const configuredDirectories = registryConfigs.flatMap(({ hostsDirectories }) => hostsDirectories);
    const hostsDirectories =
        configuredDirectories.length > 0 ? [...new Set(configuredDirectories)] : DEFAULT_HOSTS_DIRECTORIES;
    const hostsFiles = await listHostsDirectoryFiles(operation, hostsDirectories, deadline);
    return {
        paths: [...new Set([...registryConfigs.flatMap(({ path, files }) => [path, ...files]), ...hostsFiles])].sort(),
        hostsDirectories,
        unrelatedDropIns: settings
            .filter(({ hasRegistries, syntaxErrorLine }) => !hasRegistries && syntaxErrorLine === undefined)
            .map(({ path }) => path),
    };
}

/** Reports invalid TOML, with which containerd itself would not start. */
function logInvalidToml(
    { cluster, log }: HostOperation,
    { path, syntaxErrorLine }: { readonly path: string; readonly syntaxErrorLine?: number },
    consequence: string,
): void {
    if (syntaxErrorLine === undefined) return;
    log.line(
        `  ${path} of ${cluster.helperController.address} is not TOML (line ${syntaxErrorLine}): ${consequence}`,
        "quiet",
    );
}

/**
 * True for a containerd.toml that an administrator manages. The file contains the data directory's path, so both hosts
 * must also use the same data directory.
 */
function isCopyableConfig({ cluster, inputs, log }: HostOperation, text: string): boolean {
    if (text === "" || isManagedByK0s(text)) return false;
    if (cluster.helperControllerFacts.dataDir === inputs.dataDir) return true;
    log.line(`  ${CONTAINERD_CONFIG} of ${cluster.helperController.address} is for another data directory, not copied`);
    return false;
}

/** All files of the hosts directories, and certificates elsewhere that a `hosts.toml` among them names. */
async function listHostsDirectoryFiles(
    operation: HostOperation,
    directories: readonly string[],
    deadline: Deadline,
): Promise<string[]> {
    const { log } = operation;
    const { helperController } = operation.cluster;
    const lists = await Promise.all(
        directories.map((directory) => helperController.assets.listFiles(directory, deadline)),
    );
    const files: string[] = [];
    for (const [index, list] of lists.entries()) {
        if (list.length <= MAX_FILES) files.push(...list);
        else log.line(`  ${directories[index]} of ${helperController.address} holds ${list.length} files, not copied`);
    }
    const hostsTomlPaths = files.filter((path) => path.endsWith("/hosts.toml"));
    const certificatePaths = await Promise.all(
        hostsTomlPaths.map(async (path) => {
            const settings = await parseRegistrySettings(path, await readText(helperController, path, deadline));
            logInvalidToml(
                operation,
                { path, ...settings },
                "certificates that it references in other directories are not copied",
            );
            return settings.files;
        }),
    );
    return [...files, ...certificatePaths.flat()];
}

/** `preservedPaths` are the files that differ from the helper's, but stay because pulumi-mke did not create them. */
async function planCopies(
    operation: HostOperation,
    paths: readonly string[],
    deadline: Deadline,
): Promise<{ readonly plan: CopyPlan; readonly preservedPaths: readonly string[] }> {
    const factsByPath = await inspectBothHosts(operation, paths, deadline);
    const sources: string[] = [];
    const preservedPaths: string[] = [];
    for (const path of paths) {
        const bothHosts = factsByPath.get(path);
        if (bothHosts?.helper.kind !== "file" || path in operation.inputs.files) continue;
        if (bothHosts.target.kind === "absent" || (isManagedFile(operation, path) && hasDifferentContent(bothHosts))) {
            sources.push(path);
        } else if (hasDifferentContent(bothHosts)) {
            preservedPaths.push(path);
        }
    }
    const plan = await planCopiesOf(operation, sources, factsByPath, { stage: STAGE, deadline });
    return { plan, preservedPaths };
}

function hasDifferentContent({ helper, target }: FileOnBothHosts): boolean {
    return helper.sha256 !== target.sha256;
}

/**
 * Writes `registry.caCertificate` for the registry of `k0s.ociArtifact`. Skipped without an artifact, because the
 * registry is then unknown.
 */
async function writeInputCa(
    operation: HostOperation,
    hostsDirectories: readonly string[],
    deadline: Deadline,
): Promise<string | undefined> {
    const { inputs, target } = operation;
    const registry = inputs.k0s.ociArtifact?.split("/")[0];
    if (inputs.registry.caCertificate === undefined || registry === undefined) return undefined;
    const directory = hostsDirectories[0] ?? DEFAULT_HOSTS_DIRECTORIES[0];
    const path = `${directory}/${registry}/ca.crt`;
    if ((await target.exists(path, deadline)) && !isManagedFile(operation, path)) return `${path} already exists`;
    const factsByPath = await inspectBothHosts(operation, [path], deadline);
    const directories = [...factsByPath.values()]
        .map((bothHosts) => bothHosts.target)
        .filter((facts) => facts.kind === "absent" && facts.path !== path)
        .map((parent) => ({ path: parent.path, mode: 0o755, user: "root", group: "root" }));
    const owner = { mode: CA_MODE, user: "root", group: "root" };
    const files = [{ path, ...owner, content: Buffer.from(inputs.registry.caCertificate) }];
    await writeCopiedFiles(operation, { files, directories, ownerlessPaths: [] }, deadline);
    return `${path} written`;
}
