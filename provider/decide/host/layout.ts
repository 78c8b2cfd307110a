/**
 * Determines k0s's paths on a host. Paths from the Pulumi program take precedence over those found on the host. An
 * input that has its default value counts as unspecified.
 */
import { omitUndefined } from "../../basics/omit-undefined";
import { DATA_DIR, DEFAULT_K0S_PATH } from "../../model/machine/flags";
import type { Directories, HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { runningDirectories } from "./directories";

/** Flatcar's /usr is read-only. k0sctl uses the same path. */
const FLATCAR_INSTALL_PATH = "/opt/bin/k0s";

/** The inputs with unspecified directories filled in from `hostDirectories`. */
export function withDirectories(inputs: NodeInputs, hostDirectories: Directories | undefined): NodeInputs {
    if (hostDirectories === undefined) return inputs;
    const dataDir = inputs.dataDir === DATA_DIR ? hostDirectories.dataDir : inputs.dataDir;
    const hasCustomKubeletRoot =
        inputs.role !== "controller" && hostDirectories.kubeletRootDir !== `${hostDirectories.dataDir}/kubelet`;
    const kubeletRootDir = inputs.kubeletRootDir ?? (hasCustomKubeletRoot ? hostDirectories.kubeletRootDir : undefined);
    return { ...inputs, dataDir, ...omitUndefined({ kubeletRootDir }) };
}

/** The inputs with the operating system's default for `k0s.installPath`. */
export function withInstallPath(inputs: NodeInputs, { os, binary }: HostFacts): NodeInputs {
    if (os.id !== "flatcar") return inputs;
    const hasCustomPath = inputs.k0s.installPath !== DEFAULT_K0S_PATH;
    const isInstalledAtDefaultPath = binary?.path === DEFAULT_K0S_PATH;
    if (hasCustomPath || isInstalledAtDefaultPath) return inputs;
    return { ...inputs, k0s: { ...inputs.k0s, installPath: FLATCAR_INSTALL_PATH } };
}

/**
 * Fills in the inputs with the paths of this host, so that an operation changes only the directories that were probed
 * for its plan.
 */
export function withHostPaths(inputs: NodeInputs, host: HostFacts): NodeInputs {
    return withInstallPath(withDirectories(inputs, probedDirectories(host)), host);
}

/** The `directories` output: the node's directories, if they do not follow from the inputs. */
export function directoriesToStore(inputs: NodeInputs, host: HostFacts): Directories | undefined {
    const hostDirectories = runningDirectories(host) ?? probedDirectories(host);
    const { role, dataDir, kubeletRootDir = `${dataDir}/kubelet` } = inputs;
    if (hostDirectories.dataDir !== dataDir) return hostDirectories;
    // The role "controller" runs no kubelet.
    if (role === "controller") return undefined;
    const actualKubeletRoot = hostDirectories.kubeletRootDir ?? kubeletRootDir;
    return actualKubeletRoot === kubeletRootDir ? undefined : hostDirectories;
}

/** The directories whose content was inspected over SSH when the host's facts were collected. */
function probedDirectories({ data: { dir, kubeletRoot } }: HostFacts): Directories {
    return { dataDir: dir, kubeletRootDir: kubeletRoot ?? `${dir}/kubelet` };
}
