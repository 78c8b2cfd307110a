import { kubeletLabels, nodeIps } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import { CONFIG_PATH, TOKEN_PATH } from "./paths";

const KUBELET_EXTRA_ARGS = "--kubelet-extra-args=";

type FlagInputs = Pick<
    NodeInputs,
    | "role"
    | "dataDir"
    | "kubeletRootDir"
    | "installFlags"
    | "labels"
    | "taints"
    | "startupTaints"
    | "nodeName"
    | "privateAddress"
>;

/**
 * The flags of `k0s install controller|worker` for a joining node, in the order in which they appear in the unit.
 * `clusterFlags`, which the cluster requires, precede the user's flags. All `--kubelet-extra-args` values are merged,
 * because k0s accepts that flag only once (observed.md 8).
 */
export function buildInstallFlags(
    inputs: FlagInputs,
    peerAddress: string,
    clusterFlags: readonly string[] = [],
    labels: readonly string[] = kubeletLabels(inputs.labels),
): string[] {
    const userFlags = inputs.installFlags.filter((flag) => !flag.startsWith(KUBELET_EXTRA_ARGS));
    const flags: string[] = [];
    if (inputs.role !== "worker") flags.push(`--config=${CONFIG_PATH}`);
    flags.push(`--data-dir=${inputs.dataDir}`);
    if (inputs.kubeletRootDir !== undefined) flags.push(`--kubelet-root-dir=${inputs.kubeletRootDir}`);
    flags.push(`--token-file=${TOKEN_PATH}`);
    if (inputs.role === "controller+worker") flags.push("--enable-worker");
    return [...flags, ...buildKubeletFlags(inputs, peerAddress, labels), ...clusterFlags, ...userFlags];
}

function buildKubeletFlags(inputs: FlagInputs, peerAddress: string, labels: readonly string[]): string[] {
    if (inputs.role === "controller") return [];
    const taints = [...inputs.taints, ...(inputs.startupTaints ?? [])];
    const kubeletArgs = buildKubeletExtraArgs(inputs, peerAddress);
    const flags: string[] = [];
    if (labels.length > 0) flags.push(`--labels=${labels.join(",")}`);
    if (taints.length > 0) flags.push(`--taints=${taints.join(",")}`);
    if (kubeletArgs.length > 0) flags.push(`${KUBELET_EXTRA_ARGS}${kubeletArgs.join(" ")}`);
    return flags;
}

function buildKubeletExtraArgs(inputs: FlagInputs, peerAddress: string): string[] {
    // `peerAddress` takes the place of the first node IP.
    const [, ...otherNodeIps] = nodeIps(inputs);
    const args: string[] = [];
    if (inputs.nodeName !== undefined) args.push(`--hostname-override=${inputs.nodeName}`);
    if (inputs.privateAddress !== undefined) args.push(`--node-ip=${[peerAddress, ...otherNodeIps].join(",")}`);
    const userArgs = inputs.installFlags
        .filter((flag) => flag.startsWith(KUBELET_EXTRA_ARGS))
        .map((flag) => flag.slice(KUBELET_EXTRA_ARGS.length));
    return [...args, ...userArgs];
}
