/**
 * Discovers the data directories and the k0s binary that a host really uses (safety.md 15).
 *
 * A "probe" collects facts about a host, and must be given the paths to inspect. The program need not specify these
 * paths: an adopted node may run with `--data-dir=/data/k0s` while its inputs have the default. So the first probe uses
 * the expected paths, and the probe is repeated if they turn out to be wrong.
 */
import { isDeepStrictEqual } from "node:util";
import type { HostView, ProbePaths } from "../../adapters/host";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { RefusedError } from "../../basics/errors";
import { runningDirectories } from "../../decide/host/directories";
import { withHostPaths, withDirectories, withInstallPath } from "../../decide/host/layout";
import type { MkeDefaults } from "../../decide/mke/node-defaults";
import { isOtherMachine } from "../../decide/identity/identity";
import { hasK0sData } from "../../decide/identity/scenario";
import { validateDirectory, validateLabelValue } from "../../inputs/kubernetes-validators";
import type { Directories, HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { readMkeDefaults } from "../../stages/mke/node-defaults";
import type { Operation } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";

/** What is needed to probe a node's host without connecting to its cluster. */
export interface NodeToProbe {
    readonly inputs: NodeInputs;
    /** What the Pulumi state records about the node. */
    readonly state: KnownNode;
}

export function probePaths({ dataDir, kubeletRootDir, k0s }: NodeInputs): ProbePaths {
    return { dataDir, k0sPath: k0s.installPath, ...omitUndefined({ kubeletRootDir }) };
}

/** The paths for the first probe, from the inputs and the state. */
export function expectedPaths({ inputs, state }: NodeToProbe): ProbePaths {
    return probePaths(withDirectories(inputs, keepIfSafeToErase(state.directories)));
}

/**
 * Probes again if the first probe shows that k0s uses other paths than expected. If an interrupted removal has deleted
 * the k0s service, the directories come from the state.
 */
export async function reprobeWithActualPaths(
    target: HostView,
    node: NodeToProbe,
    firstProbe: HostFacts,
    deadline: Deadline,
): Promise<HostFacts> {
    // The stored directories do not apply if the host's address now leads to a different machine.
    const storedDirectories = isOtherMachine(firstProbe, node.state) ? undefined : node.state.directories;
    const inputs = withDirectories(node.inputs, keepIfSafeToErase(runningDirectories(firstProbe) ?? storedDirectories));
    // If no k0s binary was found, try the operating system's default path, which differs on Flatcar.
    const paths = probePaths(firstProbe.binary === undefined ? withInstallPath(inputs, firstProbe) : inputs);
    return isDeepStrictEqual(paths, expectedPaths(node)) ? firstProbe : target.probe(paths, deadline);
}

/**
 * If the host has no k0s, probes it again with the directories that MKE configures for new nodes. Use this only for a
 * join: a removal erases the directories, so it must never guess them.
 */
export async function reprobeWithMkePaths(
    target: HostView,
    context: Pick<Operation, "inputs" | "cluster" | "clusterFacts">,
    previousProbe: HostFacts,
): Promise<HostFacts> {
    if (runningDirectories(previousProbe) !== undefined) return previousProbe;
    // Fill in the paths that the program leaves unspecified with those of the previous probe.
    const inputs = withHostPaths(context.inputs, previousProbe);
    const defaults = await readMkeDefaults({ ...context, inputs });
    if (defaults === undefined) return previousProbe;
    // If the probed directory already holds k0s data, keep it, so that planning does not mistake the host for a blank
    // one.
    const mkeDirectories = omitUndefined({
        dataDir: hasK0sData(previousProbe) ? undefined : defaults.dataDir,
        kubeletRootDir: defaults.kubeletRootDir,
    });
    requireValidMkeDefaults(defaults, { ...inputs, ...mkeDirectories });
    return Object.keys(mkeDirectories).length === 0
        ? previousProbe
        : target.probe(probePaths({ ...inputs, ...mkeDirectories }), commandDeadline());
}

/** Accepts discovered directories only if they pass the same validation as the inputs, because a reset erases them. */
function keepIfSafeToErase(directories: Directories | undefined): Directories | undefined {
    if (directories === undefined) return undefined;
    const problem = validateDirectory(directories.dataDir) ?? findKubeletRootProblem(directories);
    return problem === undefined ? directories : undefined;
}

function findKubeletRootProblem({ dataDir, kubeletRootDir }: Directories): string | undefined {
    if (kubeletRootDir === undefined) return undefined;
    const containsDataDir = `${dataDir}/`.startsWith(`${kubeletRootDir}/`);
    return validateDirectory(kubeletRootDir) ?? (containsDataDir ? "must not contain dataDir" : undefined);
}

function requireValidMkeDefaults(
    { kubeletRootDir, kubeletArgs, labels }: MkeDefaults,
    { host, dataDir }: NodeInputs,
): void {
    const whitespaceProblem = kubeletArgs.some((arg) => /\s/.test(arg)) ? "must not contain whitespace" : undefined;
    // `field` is the MkeConfig field, and `input` is the input that overrides it.
    const checks = [
        {
            field: "spec.providerSpecs.k0sProviderSpecs.k0sDataDir",
            input: "dataDir",
            problem: validateDirectory(dataDir),
        },
        {
            field: "spec.kubelet.kubeletRootDir",
            input: "kubeletRootDir",
            problem: findKubeletRootProblem({ dataDir, kubeletRootDir }),
        },
        { field: "spec.kubelet.extraArgs", input: "installFlags", problem: whitespaceProblem },
        ...Object.entries(labels).map(([key, value]) => ({
            field: "spec.version",
            input: `labels["${key}"]`,
            problem: validateLabelValue(value),
        })),
    ];
    const failedCheck = checks.find(({ problem }) => problem !== undefined);
    if (failedCheck === undefined) return;
    const { field, input, problem } = failedCheck;
    throw new RefusedError({
        stage: "checking MkeConfig",
        host,
        what: `${field} ${problem}`,
        advice: `Correct MkeConfig (kubectl -n mke edit mkeconfig mke), or override the value with \`${input}\`.`,
    });
}
