/** The requirements for a k0s upgrade that changes etcd's minor version. k0s checks none of them (observed.md 11). */
import { formatList } from "../../basics/text";
import { objectAt } from "../raw-object";
import { crossesMinor } from "./k0s-version";
import { componentArgs } from "../settings/raw-args";

export interface EtcdUpgradeStep {
    /** The k0s minor version that brings the new etcd. */
    readonly k0sMinor: number;
    readonly etcdVersion: string;
    /** The oldest etcd that any member may run when the step begins. */
    readonly minEtcdVersion: string;
    /** The first k0s release that embeds at least `minEtcdVersion`. */
    readonly minK0sVersion: string;
    /** The intermediate k0s release to recommend if the running etcd is too old. */
    readonly intermediateK0sVersion: string;
    /** Flags that the previous etcd accepts and the new one exits on. */
    readonly removedFlags: RegExp;
}

const ETCD_UPGRADE_STEPS: readonly EtcdUpgradeStep[] = [
    {
        k0sMinor: 34,
        etcdVersion: "3.6",
        minEtcdVersion: "3.5.26",
        minK0sVersion: "v1.33.8+k0s.1",
        intermediateK0sVersion: "v1.33.13+k0s.1",
        removedFlags: /^(enable-v2|experimental-enable-v2v3|proxy(-.*)?)$/,
    },
    {
        k0sMinor: 37,
        etcdVersion: "3.7",
        minEtcdVersion: "3.6.11",
        minK0sVersion: "v1.36.1+k0s.0",
        intermediateK0sVersion: "v1.36.3+k0s.2",
        removedFlags: /^(experimental-.*|discovery(-proxy)?)$/,
    },
];

/** Undefined if both k0s versions have the same minor version of etcd, as far as that is known. */
export function findEtcdUpgradeStep(from: string, to: string): EtcdUpgradeStep | undefined {
    return ETCD_UPGRADE_STEPS.find(({ k0sMinor }) => crossesMinor(from, to, k0sMinor));
}

/** Why the new etcd would not start with this k0s configuration. The message names flags, never their values. */
export function findEtcdFlagProblem(config: unknown, source: string, step: EtcdUpgradeStep): string | undefined {
    const names = componentArgs(objectAt(config, "spec", "storage", "etcd")).map(([name]) => name);
    const unsupportedNames = [...new Set(names)].filter((name) => step.removedFlags.test(name));
    if (unsupportedNames.length === 0) return undefined;
    const flags = formatList(unsupportedNames.map((name) => `--${name}`));
    return `etcd ${step.etcdVersion} does not start with ${flags}; remove or rename that in \`spec.storage.etcd\` of ${source}`;
}
