/**
 * A node that joins a Mirantis Kubernetes Engine (MKE) cluster needs the same settings as the nodes that MKE's own
 * installer, mkectl, has set up. This file derives those settings from MkeConfig, the custom resource that holds MKE's
 * configuration (k0sproject/k0sctl#986; MKE 4 documentation, "kubelet").
 *
 * A "profile" is a k0s worker profile: a named kubelet configuration that a node selects with `--profile`. MKE calls
 * its controllers "managers".
 */
import {
    lastFlagValue,
    flagNames,
    splitFlag,
    allFlagValues,
    DATA_DIR,
    KUBELET_EXTRA_ARGS,
} from "../../model/machine/flags";
import type { HostFacts } from "../../model/host";
import type { NodeInputs, Role } from "../../model/inputs";
import type { MkeConfigObject } from "../../model/mke";
import { MKE_VERSION_LABEL } from "../host/component-versions";
import { runningDirectories } from "../host/directories";
import { k0sUnitOf } from "../identity/scenario";

const PROFILE_FLAG = "--profile";

export interface MkeFacts {
    readonly config: MkeConfigObject;
    /** The k0s arguments of the helper, the existing controller through which the cluster is accessed. */
    readonly helperArgs: readonly string[];
    readonly helperDataDir: string;
    /** Whether the cluster has the role's default worker profile. A kubelet cannot start if its profile is missing. */
    readonly hasProfile: boolean;
}

/** MKE's defaults for settings that the Pulumi program omits. A field is undefined if no default applies. */
export interface MkeDefaults {
    readonly dataDir: string | undefined;
    readonly kubeletRootDir: string | undefined;
    readonly profile: string | undefined;
    readonly kubeletArgs: readonly string[];
    readonly labels: Readonly<Record<string, string>>;
}

/** Names MKE's profile for the role. The profile holds settings from MkeConfig's `spec.kubelet`, such as `maxPods`. */
export function defaultProfile(role: Role): string {
    return role === "worker" ? "mke-default-worker" : "mke-default-manager";
}

/**
 * True if a controller uses MKE's default manager profile. The default worker profile then exists too, because mkectl
 * defines both together.
 */
export function usesMkeProfile(controllerArgs: readonly string[]): boolean {
    return lastFlagValue(controllerArgs, PROFILE_FLAG) === defaultProfile("controller+worker");
}

export function mkeDefaults(
    inputs: NodeInputs,
    { config, helperArgs, helperDataDir, hasProfile }: MkeFacts,
): MkeDefaults {
    const { role, installFlags, labels } = inputs;
    const { version, kubelet } = config;
    const userKubeletArgNames = [
        ...flagNames(parseKubeletArgs(installFlags)),
        ...(inputs.nodeName === undefined ? [] : ["--hostname-override"]),
        ...(inputs.privateAddress === undefined ? [] : ["--node-ip"]),
    ];
    // If MkeConfig omits the kubelet root, use the helper's: all nodes of a cluster have the same path.
    const rootDir = kubelet?.rootDir ?? lastFlagValue(helperArgs, "--kubelet-root-dir");
    const needsLabel = role !== "worker" && version !== undefined && !(MKE_VERSION_LABEL in labels);
    // Ignore MKE's data directory if the program sets `dataDir`. Also ignore it if the `files` input writes under k0s's
    // default data directory, for example to install a manifest. With another data directory, k0s would miss that file.
    const isDataDirFixed =
        inputs.dataDir !== DATA_DIR || Object.keys(inputs.files).some((path) => path.startsWith(`${DATA_DIR}/`));
    const dataDir = config.dataDir ?? helperDataDir;
    return {
        dataDir: isDataDirFixed || dataDir === DATA_DIR ? undefined : dataDir,
        kubeletRootDir: inputs.kubeletRootDir === undefined ? rootDir : undefined,
        profile: hasProfile && !flagNames(installFlags).includes(PROFILE_FLAG) ? defaultProfile(role) : undefined,
        kubeletArgs: (kubelet?.extraArgs ?? []).filter((arg) => !userKubeletArgNames.includes(splitFlag(arg).name)),
        labels: needsLabel ? { [MKE_VERSION_LABEL]: version } : {},
    };
}

/**
 * Adds MKE's defaults to the inputs. Use the result only for `k0s install`: MKE owns these settings afterwards, so an
 * upgrade that changes them must not be reported as drift.
 */
export function withMkeDefaults(inputs: NodeInputs, defaults: MkeDefaults | undefined): NodeInputs {
    if (defaults === undefined) return inputs;
    const { profile, kubeletArgs, labels } = defaults;
    const flags = [
        ...(profile === undefined ? [] : [`${PROFILE_FLAG}=${profile}`]),
        ...kubeletArgs.map((arg) => `${KUBELET_EXTRA_ARGS}=${arg}`),
    ];
    return { ...inputs, labels: { ...labels, ...inputs.labels }, installFlags: [...flags, ...inputs.installFlags] };
}

/** The defaults that an installed node lacks. Values of kubelet arguments are omitted because they may be secret. */
export function missingDefaults(
    { kubeletRootDir, profile, kubeletArgs, labels }: MkeDefaults,
    host: HostFacts,
    nodeLabels: Readonly<Record<string, string>>,
): string[] {
    const args = k0sUnitOf(host)?.args;
    if (args === undefined) return [];
    const flagIfDifferent = (name: string, expected: string | undefined, actual: string | undefined): string[] =>
        expected === undefined || expected === actual ? [] : [`${name}=${expected}`];
    const presentArgNames = flagNames(parseKubeletArgs(args));
    return [
        ...flagIfDifferent("--kubelet-root-dir", kubeletRootDir, runningDirectories(host)?.kubeletRootDir),
        ...flagIfDifferent(PROFILE_FLAG, profile, lastFlagValue(args, PROFILE_FLAG)),
        ...flagNames(kubeletArgs).flatMap((name) => (presentArgNames.includes(name) ? [] : `kubelet argument ${name}`)),
        ...Object.keys(labels).flatMap((key) => (key in nodeLabels ? [] : `label ${key}`)),
    ];
}

function parseKubeletArgs(flags: readonly string[]): string[] {
    return allFlagValues(flags, KUBELET_EXTRA_ARGS).flatMap((value) => value.split(/\s+/));
}
