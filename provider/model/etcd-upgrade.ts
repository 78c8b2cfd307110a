/** The requirements for a k0s upgrade that changes etcd's minor version. k0s checks none of them (observed.md 11). */
import { bagOf } from "./bag";
import { crossesMinor } from "./k0s-version";
import { rawArgsIn } from "./raw-args";

export interface EtcdStep {
    /** The k0s minor version that brings the new etcd. */
    readonly k0sMinor: number;
    readonly etcd: string;
    /** The oldest etcd that any member may run when the step begins. */
    readonly oldestEtcd: string;
    /** The first k0s release that embeds at least `oldestEtcd`. */
    readonly oldestK0s: string;
    /** The intermediate k0s release to recommend if the running etcd is too old. */
    readonly through: string;
    /** Flags that the previous etcd accepts and the new one exits on. */
    readonly removedFlags: RegExp;
}

const ETCD_STEPS: readonly EtcdStep[] = [
    {
        k0sMinor: 34,
        etcd: "3.6",
        oldestEtcd: "3.5.26",
        oldestK0s: "v1.33.8+k0s.1",
        through: "v1.33.13+k0s.1",
        removedFlags: /^(enable-v2|experimental-enable-v2v3|proxy(-.*)?)$/,
    },
    {
        k0sMinor: 37,
        etcd: "3.7",
        oldestEtcd: "3.6.11",
        oldestK0s: "v1.36.1+k0s.0",
        through: "v1.36.3+k0s.2",
        removedFlags: /^(experimental-.*|discovery(-proxy)?)$/,
    },
];

/** Undefined if both k0s versions have the same minor version of etcd, as far as that is known. */
export function etcdStep(from: string, to: string): EtcdStep | undefined {
    return ETCD_STEPS.find(({ k0sMinor }) => crossesMinor(from, to, k0sMinor));
}

/** Why the new etcd would not start with this k0s configuration. The message names flags, never their values. */
export function etcdArgumentsProblem(config: unknown, source: string, step: EtcdStep): string | undefined {
    const { extraArgs, rawArgs } = bagOf(bagOf(bagOf(bagOf(config)["spec"])["storage"])["etcd"]);
    const names = [...Object.keys(bagOf(extraArgs)), ...rawArgsIn(rawArgs).map(({ name }) => name)];
    const removed = [...new Set(names)].filter((name) => step.removedFlags.test(name));
    if (removed.length === 0) return undefined;
    const flags = removed.map((name) => `--${name}`).join(", ");
    return `etcd ${step.etcd} does not start with ${flags}; remove or rename that in \`spec.storage.etcd\` of ${source}`;
}
