import { namesIn, splitFlag } from "../../model/flags";
import type { NodeInputs } from "../../model/inputs";
import { installFlags } from "./install-flags";

const KUBELET_ARGS = "--kubelet-extra-args";
/** These flags are never taken from the backup. Only the restored controller's inputs determine them. */
const NOT_INHERITED = ["-c", "--enable-worker", "--single", "--kubelet-root-dir"];
const HOST_KUBELET_ARGS = /--(node-ip|hostname-override|provider-id)[=\s]+\S+/g;

/**
 * The flags of a restored controller: those from its inputs, plus the backed-up controller's other flags that are not
 * host-specific.
 */
export function restoredFlags(inputs: NodeInputs, peerAddress: string, archived: readonly string[]): string[] {
    const given = [
        ...namesIn(installFlags(inputs, peerAddress)).filter((name) => name !== KUBELET_ARGS),
        ...namesIn(inputs.installFlags),
    ];
    const inherited = joined(archived).flatMap((flag) => {
        const { name, value } = splitFlag(flag);
        if ([...given, ...NOT_INHERITED].includes(name)) return [];
        if (name !== KUBELET_ARGS) return [flag];
        const shared = value.replace(HOST_KUBELET_ARGS, "").trim();
        return shared === "" ? [] : [`${name}=${shared}`];
    });
    return installFlags({ ...inputs, installFlags: [...inherited, ...inputs.installFlags] }, peerAddress);
}

/** Rewrites `--flag value`, which a hand-edited unit may have, as `--flag=value`. */
function joined(args: readonly string[]): string[] {
    return args.flatMap((arg, index) => {
        const next = args[index + 1] ?? "-";
        return !arg.startsWith("-") ? [] : next.startsWith("-") ? [arg] : [`${arg}=${next}`];
    });
}
