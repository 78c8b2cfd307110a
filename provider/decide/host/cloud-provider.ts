import { splitFlag, isFlagEnabled, flagNames } from "../../model/machine/flags";
import type { Role } from "../../model/inputs";

/**
 * The facts that determine the cloud provider flags. The flags are set at install time, so that k0s need not be
 * reinstalled to add them (MKE 4 "Add nodes", "Cloud provider reinstall"). The Node keeps the taint
 * `node.cloudprovider.kubernetes.io/uninitialized` until the cloud provider has initialised it, but can be Ready before
 * that.
 */
export interface CloudProviderFacts {
    /** `spec.cloudProvider.enabled` of MkeConfig. Since Kubernetes 1.31, every provider is external. */
    readonly isEnabledInMke: boolean;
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

/** The `k0s install` flags that give a joining node the cluster's cloud provider. Omits flags that the user has set. */
export function cloudProviderFlags({ isEnabledInMke, helperArgs, role, installFlags }: CloudProviderFacts): string[] {
    const runsKubelet = role !== "controller";
    const runsControlPlane = role !== "worker";
    const flags: string[] = [];
    if (runsKubelet && (isEnabledInMke || isFlagEnabled(helperArgs, KUBELET_FLAG))) flags.push(KUBELET_FLAG);
    if (runsControlPlane && isFlagEnabled(helperArgs, "--enable-k0s-cloud-provider"))
        flags.push(...helperArgs.filter((arg) => K0S_PROVIDER_FLAGS.includes(splitFlag(arg).name)));
    return flags.filter((flag) => !flagNames(installFlags).includes(splitFlag(flag).name));
}
