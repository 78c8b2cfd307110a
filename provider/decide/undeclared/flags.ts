/** Splits the flags of `k0s install`, or of an installed service, into settings that can be compared. */
import { posix } from "node:path";
import { allFlagValues, DATA_DIR, flagNames, joinFlagValues, KUBELET_EXTRA_ARGS } from "../../model/machine/flags";
import type { LocalSetting } from "../../model/machine/local-settings";
import { ENVIRONMENT_FLAGS, REGISTRATION_FLAGS } from "../host/unit-flags";

export const CLOUD_PROVIDER_FLAG = "--enable-cloud-provider";
export const NO_TAINTS_FLAG = "--no-taints";
const DIRECTORY_FLAGS = { data: "--data-dir", kubelet: "--kubelet-root-dir" };
export const DEFAULT_KUBELET_DIR = `${DATA_DIR}/kubelet`;

/** A join writes these flags itself, or they are compared as other kinds of setting. */
const UNLISTED_FLAGS = [
    ...["--config", "-c", "--token-file", "--enable-worker", KUBELET_EXTRA_ARGS],
    ...[...Object.values(DIRECTORY_FLAGS), ...REGISTRATION_FLAGS, ...ENVIRONMENT_FLAGS],
];
/** These arguments identify one host, or are compared as other kinds of setting. */
const UNLISTED_KUBELET_ARGS = [
    ...["--node-ip", "--address", "--hostname-override", "--provider-id"],
    ...["--node-labels", "--register-with-taints", "--root-dir"],
];
/** k0s accepts these flags on a controller without a kubelet, and ignores them. */
const KUBELET_ONLY_FLAGS = [CLOUD_PROVIDER_FLAG, NO_TAINTS_FLAG, "--profile", "--cri-socket", "--iptables-mode"];

/** The defaults of k0s 1.37.4, other than `false` and the empty string. */
const DEFAULT_VALUES: Readonly<Record<string, string>> = {
    "--profile": "default",
    "--iptables-mode": "auto",
    "--status-socket": "/run/k0s/status.sock",
};

/** Includes the settings that have their default value. */
export function settingsOfFlags(args: readonly string[]): LocalSetting[] {
    const flags = joinFlagValues(args);
    const variables = ENVIRONMENT_FLAGS.flatMap((name) => allFlagValues(flags, name)).map(
        (assignment): LocalSetting => ({ kind: "variable", name: assignment.replace(/=.*/s, ""), value: "" }),
    );
    const dataDir = directory("data directory", allFlagValues(flags, DIRECTORY_FLAGS.data).at(-1) ?? DATA_DIR);
    const kubeletArgs = kubeletArgsOf(args);
    const derivedDir = `${dataDir.name}/kubelet`;
    const kubeletDir = directory(
        "kubelet directory",
        allFlagValues(kubeletArgs, "--root-dir").at(-1) ??
            allFlagValues(flags, DIRECTORY_FLAGS.kubelet).at(-1) ??
            derivedDir,
    );
    return [
        ...listByName("flag", flags, UNLISTED_FLAGS),
        ...listByName("kubelet argument", kubeletArgs, UNLISTED_KUBELET_ARGS),
        ...variables,
        dataDir,
        { ...kubeletDir, followsDataDir: kubeletDir.name === derivedDir },
    ];
}

export function hasDefaultValue({ kind, name, value }: LocalSetting): boolean {
    if (kind === "data directory" || kind === "kubelet directory")
        return name === (kind === "data directory" ? DATA_DIR : DEFAULT_KUBELET_DIR);
    return kind === "flag" && ["", "false", DEFAULT_VALUES[name]].includes(value);
}

export function concernsKubelet({ kind, name }: LocalSetting): boolean {
    if (kind === "flag") return KUBELET_ONLY_FLAGS.includes(name);
    return !["data directory", "variable", "systemd drop-in"].includes(kind);
}

/** The flag of k0s and the argument of the kubelet have the same effect. */
export function isCloudProviderSetting({ kind, name }: LocalSetting): boolean {
    return (
        (kind === "flag" && name === CLOUD_PROVIDER_FLAG) ||
        (kind === "kubelet argument" && name === "--cloud-provider")
    );
}

export function enablesCloudProvider(setting: LocalSetting): boolean {
    return isCloudProviderSetting(setting) && !["", "false"].includes(setting.value);
}

export function kubeletArgsOf(args: readonly string[]): string[] {
    const values = allFlagValues(joinFlagValues(args), KUBELET_EXTRA_ARGS);
    return joinFlagValues(values.flatMap((value) => value.split(/\s+/)).filter((word) => word !== ""));
}

/** The keys of the labels with which the service registers its Node. */
export function labelKeysOf(args: readonly string[]): string[] {
    const lists = [
        ...allFlagValues(joinFlagValues(args), "--labels"),
        ...allFlagValues(kubeletArgsOf(args), "--node-labels"),
    ];
    return lists.flatMap((list) => list.split(",")).map((label) => label.replace(/=.*/s, ""));
}

/** `k0s install` joins the values of a repeated flag with commas. */
function listByName(kind: LocalSetting["kind"], flags: readonly string[], unlisted: readonly string[]): LocalSetting[] {
    return [...new Set(flagNames(flags))]
        .filter((name) => !unlisted.includes(name))
        .map((name) => ({ kind, name, value: [...new Set(allFlagValues(flags, name))].join(",") }));
}

function directory(kind: LocalSetting["kind"], path: string): LocalSetting {
    return { kind, name: posix.resolve("/", path), value: "" };
}
