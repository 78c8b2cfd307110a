import { splitFlag } from "../../model/flags";
import type { Role } from "../../model/inputs";

/**
 * The facts that determine the cloud provider flags. The flags are set at install time, so that k0s need not be
 * reinstalled to add them (MKE 4 "Add nodes", "Cloud provider reinstall"). The Node keeps the taint
 * `node.cloudprovider.kubernetes.io/uninitialized` until the cloud provider has initialised it, but can be Ready before
 * that.
 */
export interface CloudProviderFacts {
    /** `spec.cloudProvider.enabled` of MkeConfig. Since Kubernetes 1.31, every provider is external. */
    readonly mke: boolean;
    /** The k0s command line of the helper, the existing controller through which the node joins. */
    readonly helperArgs: readonly string[];
    readonly role: Role;
    /** The user's flags, which take precedence. */
    readonly installFlags: readonly string[];
}

/** k0s 1.36.3 passes this to the kubelet as `--cloud-provider=external`. */
const KUBELET_FLAG = "--enable-cloud-provider";
/** The controller flags for k0s's built-in cloud provider. */
const K0S_PROVIDER_FLAGS = [
    "--enable-k0s-cloud-provider",
    "--k0s-cloud-provider-port",
    "--k0s-cloud-provider-update-frequency",
];

export function cloudProviderFlags({ mke, helperArgs, role, installFlags }: CloudProviderFacts): string[] {
    const isGiven = (name: string): boolean => installFlags.some((flag) => nameOf(flag) === name);
    const kubelet = role !== "controller" && (mke || isOn(helperArgs, KUBELET_FLAG)) ? [KUBELET_FLAG] : [];
    const k0sProvider =
        role !== "worker" && isOn(helperArgs, "--enable-k0s-cloud-provider")
            ? helperArgs.filter((arg) => K0S_PROVIDER_FLAGS.includes(nameOf(arg)))
            : [];
    return [...kubelet, ...k0sProvider].filter((flag) => !isGiven(nameOf(flag)));
}

function isOn(args: readonly string[], name: string): boolean {
    return args.map(splitFlag).some((flag) => flag.name === name && flag.value === "true");
}

function nameOf(flag: string): string {
    return splitFlag(flag).name;
}
