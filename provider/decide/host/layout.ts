/**
 * Determines k0s's paths on a host. Paths from the Pulumi program take precedence over those found on the host. An
 * input that has its default value counts as unspecified.
 */
import { defined } from "../../basics/defined";
import type { Directories, HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { DATA_DIR, runningDirectories } from "./directories";

const INSTALL_PATH = "/usr/local/bin/k0s";
/** Flatcar's /usr is read-only. k0sctl uses the same path. */
const FLATCAR_INSTALL_PATH = "/opt/bin/k0s";

/** The inputs with unspecified directories filled in from `found`. */
export function withDirectories(inputs: NodeInputs, found: Directories | undefined): NodeInputs {
    if (found === undefined) return inputs;
    const dataDir = inputs.dataDir === DATA_DIR ? found.dataDir : inputs.dataDir;
    const isSeparate = inputs.role !== "controller" && found.kubeletRootDir !== `${found.dataDir}/kubelet`;
    const kubeletRootDir = inputs.kubeletRootDir ?? (isSeparate ? found.kubeletRootDir : undefined);
    return { ...inputs, dataDir, ...defined({ kubeletRootDir }) };
}

/** The inputs with the operating system's default for `k0s.installPath`. */
export function withInstallPath(inputs: NodeInputs, { os, binary }: HostFacts): NodeInputs {
    if (os.id !== "flatcar" || inputs.k0s.installPath !== INSTALL_PATH || binary?.path === INSTALL_PATH) return inputs;
    return { ...inputs, k0s: { ...inputs.k0s, installPath: FLATCAR_INSTALL_PATH } };
}

/**
 * Fills in the inputs with the paths of this host, so that an operation changes only the directories that were probed
 * for its plan.
 */
export function inputsOnHost(inputs: NodeInputs, host: HostFacts): NodeInputs {
    return withInstallPath(withDirectories(inputs, probedDirectories(host)), host);
}

/** The `directories` output: the node's directories, if they do not follow from the inputs. */
export function directoriesToStore(inputs: NodeInputs, host: HostFacts): Directories | undefined {
    const found = runningDirectories(host) ?? probedDirectories(host);
    const { role, dataDir, kubeletRootDir = `${dataDir}/kubelet` } = inputs;
    const isSameRoot = role === "controller" || (found.kubeletRootDir ?? kubeletRootDir) === kubeletRootDir;
    return found.dataDir === dataDir && isSameRoot ? undefined : found;
}

function probedDirectories({ data: { dir, kubeletRoot } }: HostFacts): Directories {
    return { dataDir: dir, kubeletRootDir: kubeletRoot ?? `${dir}/kubelet` };
}
