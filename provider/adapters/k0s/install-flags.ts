import { nodeIps } from "../../model/flags";
import type { NodeInputs } from "../../model/inputs";
import { CONFIG_PATH, TOKEN_PATH } from "./paths";

const KUBELET_EXTRA_ARGS = "--kubelet-extra-args=";

/** The kubelet refuses to start with most labels in these domains, so they are set through the API after the join. */
const RESERVED_LABEL = /(^|[./])(kubernetes|k8s)\.io\//;

/**
 * The flags of `k0s install controller|worker` for a joining node, in the order in which they appear in the unit.
 * `clusterFlags`, which the cluster requires, precede the user's flags. All `--kubelet-extra-args` values are merged,
 * because k0s accepts that flag only once (observed.md 8).
 */
export function buildInstallFlags(
    inputs: NodeInputs,
    peerAddress: string,
    clusterFlags: readonly string[] = [],
): string[] {
    const userFlags = inputs.installFlags.filter((flag) => !flag.startsWith(KUBELET_EXTRA_ARGS));
    return [
        ...(inputs.role === "worker" ? [] : [`--config=${CONFIG_PATH}`]),
        `--data-dir=${inputs.dataDir}`,
        ...(inputs.kubeletRootDir === undefined ? [] : [`--kubelet-root-dir=${inputs.kubeletRootDir}`]),
        `--token-file=${TOKEN_PATH}`,
        ...(inputs.role === "controller+worker" ? ["--enable-worker"] : []),
        ...buildKubeletFlags(inputs, peerAddress),
        ...clusterFlags,
        ...userFlags,
    ];
}

function buildKubeletFlags(inputs: NodeInputs, peerAddress: string): string[] {
    if (inputs.role === "controller") return [];
    const labels = Object.entries(inputs.labels)
        .filter(([key]) => !RESERVED_LABEL.test(key))
        .map(([key, value]) => `${key}=${value}`);
    const taints = [...inputs.taints, ...(inputs.startupTaints ?? [])];
    const [, ...otherNodeIps] = nodeIps(inputs);
    const kubeletArgs = [
        ...(inputs.nodeName === undefined ? [] : [`--hostname-override=${inputs.nodeName}`]),
        ...(inputs.privateAddress === undefined ? [] : [`--node-ip=${[peerAddress, ...otherNodeIps].join(",")}`]),
        ...inputs.installFlags
            .filter((flag) => flag.startsWith(KUBELET_EXTRA_ARGS))
            .map((flag) => flag.slice(KUBELET_EXTRA_ARGS.length)),
    ];
    return [
        ...(labels.length === 0 ? [] : [`--labels=${labels.join(",")}`]),
        ...(taints.length === 0 ? [] : [`--taints=${taints.join(",")}`]),
        ...(kubeletArgs.length === 0 ? [] : [`${KUBELET_EXTRA_ARGS}${kubeletArgs.join(" ")}`]),
    ];
}
