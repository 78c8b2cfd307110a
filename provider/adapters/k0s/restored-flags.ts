import { flagNames, splitFlag } from "../../model/flags";
import type { NodeInputs } from "../../model/inputs";
import { buildInstallFlags } from "./install-flags";

const KUBELET_ARGS = "--kubelet-extra-args";
/** These flags are never taken from the backup. Only the restored controller's inputs determine them. */
const NON_INHERITED_FLAGS = ["-c", "--enable-worker", "--single", "--kubelet-root-dir"];
const HOST_KUBELET_ARGS = /--(node-ip|hostname-override|provider-id)[=\s]+\S+/g;

/**
 * The flags of a restored controller: those from its inputs, plus the backed-up controller's other flags that are not
 * host-specific.
 */
export function buildRestoredFlags(inputs: NodeInputs, peerAddress: string, backupFlags: readonly string[]): string[] {
    const inputFlagNames = [
        ...flagNames(buildInstallFlags(inputs, peerAddress)).filter((name) => name !== KUBELET_ARGS),
        ...flagNames(inputs.installFlags),
    ];
    const inheritedFlags = joinFlagValues(backupFlags).flatMap((flag) => {
        const { name, value } = splitFlag(flag);
        if ([...inputFlagNames, ...NON_INHERITED_FLAGS].includes(name)) return [];
        if (name !== KUBELET_ARGS) return [flag];
        const portableArgs = value.replace(HOST_KUBELET_ARGS, "").trim();
        return portableArgs === "" ? [] : [`${name}=${portableArgs}`];
    });
    return buildInstallFlags({ ...inputs, installFlags: [...inheritedFlags, ...inputs.installFlags] }, peerAddress);
}

/** Rewrites `--flag value`, which a hand-edited unit may have, as `--flag=value`. */
function joinFlagValues(args: readonly string[]): string[] {
    return args.flatMap((arg, index) => {
        const next = args[index + 1] ?? "-";
        return !arg.startsWith("-") ? [] : next.startsWith("-") ? [arg] : [`${arg}=${next}`];
    });
}
