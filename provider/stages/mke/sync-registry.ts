import {
    CONTAINERD_CONFIG,
    DEFAULT_HOSTS_DIRECTORIES,
    DROP_INS,
    isManagedByK0s,
    registrySettings,
} from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { counted } from "../../basics/text";
import type { HostOperation } from "../operation";
import {
    type FileOnBothHosts,
    type CopyPlan,
    isOurs,
    inspectBothHosts,
    missingDirectories,
    type PlannedFile,
    putCopies,
    readOnHelper,
} from "../files/copy-files";
import { nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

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
    readonly others: readonly string[];
}

/**
 * Copies the helper's containerd registry settings to the node: drop-ins, hosts directories and the certificates that
 * they name. Also writes the CA of the `registry` input (MKE 4 "Add nodes", "Registry CA sync"). Skips files that k0s
 * generates, and overwrites only files that pulumi-mke created.
 */
export const syncRegistry = stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const { log, cluster } = operation;
    const found = await registryFiles(operation, deadline);
    const { plan, kept } = await planCopies(operation, found.paths, deadline);
    const copied = await putCopies(operation, plan, deadline);
    if (kept.length > 0) log.line(`  the host has its own ${kept.join(", ")}; left as they are`);
    if (found.others.length > 0) log.line(`  not registry settings, not copied: ${found.others.join(", ")}`);
    const own = await putGivenCa(operation, found.hostsDirectories, deadline);
    const summary = [
        ...(copied === 0 ? [] : [`${counted(copied, "file")} copied from ${cluster.helper.address}`]),
        ...(own === undefined ? [] : [own]),
    ];
    return summary.length === 0 ? nothingToDo("nothing to copy") : summary.join(", ");
});

async function registryFiles(operation: HostOperation, deadline: Deadline): Promise<RegistryFiles> {
    const { helper } = operation.cluster;
    const inDropIns = (await helper.material.list(DROP_INS, deadline)).filter((path) => isDropIn(path));
    const texts = await Promise.all(
        [...inDropIns, CONTAINERD_CONFIG].map(async (path) => ({
            path,
            text: (await helper.readFile(path, deadline))?.toString("utf8") ?? "",
        })),
    );
    const settings = await Promise.all(
        texts
            .filter(({ path, text }) => path !== CONTAINERD_CONFIG || isCopyableConfig(operation, text))
            .map(async ({ path, text }) => ({ path, ...(await registrySettings(path, text)) })),
    );
    for (const one of settings) logInvalidToml(operation, one, "not copied");
    const withRegistries = settings.filter(({ hasRegistries }) => hasRegistries);
    const named = withRegistries.flatMap(({ hostsDirectories }) => hostsDirectories);
    const hostsDirectories = named.length > 0 ? [...new Set(named)] : DEFAULT_HOSTS_DIRECTORIES;
    const hostsFiles = await inHostsDirectories(operation, hostsDirectories, deadline);
    return {
        paths: [...new Set([...withRegistries.flatMap(({ path, files }) => [path, ...files]), ...hostsFiles])].sort(),
        hostsDirectories,
        others: settings
            .filter(({ hasRegistries, brokenAt }) => !hasRegistries && brokenAt === undefined)
            .map(({ path }) => path),
    };
}

/** Reports invalid TOML, with which containerd itself would not start. */
function logInvalidToml(
    { cluster, log }: HostOperation,
    { path, brokenAt }: { readonly path: string; readonly brokenAt?: number },
    what: string,
): void {
    if (brokenAt === undefined) return;
    log.line(`  ${path} of ${cluster.helper.address} is not TOML (line ${brokenAt}): ${what}`, "quiet");
}

function isDropIn(path: string): boolean {
    return path.endsWith(".toml") && !path.slice(DROP_INS.length + 1).includes("/");
}

/**
 * True for a containerd.toml that an administrator manages. The file contains the data directory's path, so both hosts
 * must also use the same data directory.
 */
function isCopyableConfig({ cluster, inputs, log }: HostOperation, text: string): boolean {
    if (text === "" || isManagedByK0s(text)) return false;
    if (cluster.helperFacts.dataDir === inputs.dataDir) return true;
    log.line(`  ${CONTAINERD_CONFIG} of ${cluster.helper.address} is for another data directory, not copied`);
    return false;
}

/** All files of the hosts directories, and certificates elsewhere that a `hosts.toml` among them names. */
async function inHostsDirectories(
    operation: HostOperation,
    directories: readonly string[],
    deadline: Deadline,
): Promise<string[]> {
    const { log } = operation;
    const { helper } = operation.cluster;
    const lists = await Promise.all(directories.map((directory) => helper.material.list(directory, deadline)));
    const files = lists.flatMap((list, index) => {
        if (list.length <= MAX_FILES) return [...list];
        log.line(`  ${directories[index]} of ${helper.address} holds ${list.length} files, not copied`);
        return [];
    });
    const hosts = files.filter((path) => path.endsWith("/hosts.toml"));
    const named = await Promise.all(
        hosts.map(async (path) => {
            const text = await helper.readFile(path, deadline);
            const settings = await registrySettings(path, text?.toString("utf8") ?? "");
            logInvalidToml(
                operation,
                { path, ...settings },
                "certificates that it references in other directories are not copied",
            );
            return settings.files;
        }),
    );
    return [...files, ...named.flat()];
}

async function planCopies(
    operation: HostOperation,
    paths: readonly string[],
    deadline: Deadline,
): Promise<{ readonly plan: CopyPlan; readonly kept: readonly string[] }> {
    const seen = await inspectBothHosts(operation, paths, deadline);
    const files: PlannedFile[] = [];
    const kept: string[] = [];
    for (const path of paths) {
        const sides = seen.get(path);
        if (sides?.helper.kind !== "file" || path in operation.inputs.files) continue;
        if (sides.target.kind === "absent" || (isOurs(operation, path) && differ(sides))) {
            files.push({ ...sides.helper, content: await readOnHelper(operation, STAGE, path, deadline) });
        } else if (differ(sides)) {
            kept.push(path);
        }
    }
    const needed = files.map(({ path }) => path);
    return { plan: { files, orphans: [], directories: missingDirectories(operation, needed, seen) }, kept };
}

function differ({ helper, target }: FileOnBothHosts): boolean {
    return helper.sha256 !== target.sha256;
}

/**
 * Writes `registry.caCertificate` for the registry of `k0s.ociArtifact`. Skipped without an artifact, because the
 * registry is then unknown.
 */
async function putGivenCa(
    operation: HostOperation,
    [directory = DEFAULT_HOSTS_DIRECTORIES[0]]: readonly string[],
    deadline: Deadline,
): Promise<string | undefined> {
    const { inputs, target } = operation;
    const registry = inputs.k0s.ociArtifact?.split("/")[0];
    if (inputs.registry.caCertificate === undefined || registry === undefined) return undefined;
    const path = `${directory}/${registry}/ca.crt`;
    if ((await target.exists(path, deadline)) && !isOurs(operation, path)) return `${path} already exists`;
    const seen = await inspectBothHosts(operation, [path], deadline);
    const directories = [...seen.values()]
        .filter(({ target: { kind }, target: { path: at } }) => kind === "absent" && at !== path)
        .map(({ target: { path: at } }) => ({ path: at, mode: 0o755, user: "root", group: "root" }));
    const owner = { mode: CA_MODE, user: "root", group: "root" };
    const files = [{ path, ...owner, content: Buffer.from(inputs.registry.caCertificate) }];
    await putCopies(operation, { files, directories, orphans: [] }, deadline);
    return `${path} written`;
}
