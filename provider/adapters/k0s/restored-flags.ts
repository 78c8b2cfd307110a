import { flagNames, joinFlagValues, splitFlag, KUBELET_EXTRA_ARGS } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import { buildInstallFlags } from "./install-flags";

/** Flags that are never copied from the backup, even if the inputs do not set them. `-c` is short for `--config`. */
const NON_INHERITED_FLAGS = ["-c", "--enable-worker", "--single", "--kubelet-root-dir"];
/** Kubelet arguments that identify the host on which the backup was taken. */
const HOST_KUBELET_ARGS = /--(node-ip|hostname-override|provider-id)[=\s]+\S+/g;

/**
 * Builds the `k0s install` flags for the controller on which a backup is restored. `backupFlags` are the flags of the
 * controller that took the backup. The cluster may depend on some of those flags, such as `--enable-dynamic-config`. So
 * each backup flag is copied, unless the flag is host-specific or `inputs` sets the same flag.
 */
export function buildRestoredFlags(inputs: NodeInputs, peerAddress: string, backupFlags: readonly string[]): string[] {
    // These flags override the backup's flags. `--kubelet-extra-args` counts only if the user set it in `installFlags`.
    // Generated kubelet arguments, such as `--node-ip`, are merged with the backup's kubelet arguments instead.
    const inputFlagNames = [
        ...flagNames(buildInstallFlags(inputs, peerAddress)).filter((name) => name !== KUBELET_EXTRA_ARGS),
        ...flagNames(inputs.installFlags),
    ];
    const inheritedFlags = withoutHostArgs(joinFlagValues(backupFlags)).filter(
        (flag) => ![...inputFlagNames, ...NON_INHERITED_FLAGS].includes(splitFlag(flag).name),
    );
    return buildInstallFlags({ ...inputs, installFlags: [...inheritedFlags, ...inputs.installFlags] }, peerAddress);
}

/** Drops the kubelet arguments that would give another host this host's identity. */
export function withoutHostArgs(flags: readonly string[]): string[] {
    return flags.flatMap((flag) => {
        const { name, value } = splitFlag(flag);
        if (name !== KUBELET_EXTRA_ARGS) return [flag];
        const portableArgs = value.replace(HOST_KUBELET_ARGS, "").trim();
        return portableArgs === "" ? [] : [`${name}=${portableArgs}`];
    });
}
