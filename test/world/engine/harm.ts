/** Every way to interrupt a running node, and every kind of lasting damage that can follow. */
import assert from "node:assert/strict";
import { RESOURCES, type SimEvent, type SimHost, type Simulation } from "../sim";
import { enableSandboxes } from "../sim/k0s/pod-network";
import { addDaemonSet, syncSystemPods } from "../sim/k0s/system-pods";
import { DROP_IN, LEGACY_DROP_IN, NEXT_PATCH, upgradeTo } from "../support/upgrade";
import type { Fleet, FleetProgram } from "./fleet";

export type Inputs = NonNullable<FleetProgram["all"]>;

const commands = ["touch /etc/patched"];

export const DISRUPTIONS: Readonly<Record<string, (sim: Simulation) => Inputs>> = {
    "a setting": () => ({ environment: { GOGC: "80" } }),
    restartTriggers: () => ({ restartTriggers: ["1"] }),
    "an upgrade": (sim) => upgradeTo(sim, NEXT_PATCH),
    "maintenance commands": () => ({ maintenance: { id: "1", commands, reboot: "never" } }),
    "a reboot": () => ({ maintenance: { id: "1", reboot: "always" } }),
};

export interface Damage {
    readonly error: RegExp;
    /** Causes the damage, or repairs it. */
    readonly set: (host: SimHost, isBroken: boolean, sim: Simulation) => void;
}

export function failingPod(name: string): Damage {
    return {
        error: new RegExp(`${name}-\\w+ is not Ready`),
        set(host, isBroken, { cluster }) {
            host.missingImages[isBroken ? "add" : "delete"](name);
            syncSystemPods(cluster, host, host.name);
        },
    };
}

export function setTaint({ cluster }: Simulation, name: string, key: string, isSet: boolean): void {
    cluster.store.update(RESOURCES.nodes, name, (node) => {
        const others = ((node.spec?.["taints"] ?? []) as { key: string }[]).filter((taint) => taint.key !== key);
        node.spec = { ...node.spec, taints: [...others, ...(isSet ? [{ key, effect: "NoSchedule" }] : [])] };
    });
}

export const DAMAGES = {
    "pods get no address": {
        error: /gets no address/,
        set: (host, isBroken) => (host.cniError = isBroken ? "no such module" : undefined),
    },
    "kube-proxy fails": failingPod("kube-proxy"),
    "a DaemonSet in another namespace fails": failingPod("calico-node"),
    "the kubelet rejects pods": { error: /DiskPressure/, set: (host, isBroken) => (host.hasDiskPressure = isBroken) },
    "the kubelet is unreachable": {
        error: /cannot reach the kubelet/,
        set: (host, isBroken) => (isBroken ? host.addFirewallRule({ port: 10250 }) : host.clearFirewall()),
    },
    "no traffic arrives": {
        error: /cannot reach a pod on Node/,
        set: (host, isBroken) => (host.dropsPodTraffic = isBroken ? "inbound" : undefined),
    },
    "no traffic leaves": {
        error: /cannot reach the pod network/,
        set: (host, isBroken) => (host.dropsPodTraffic = isBroken ? "outbound" : undefined),
    },
    "the Node is not schedulable": {
        error: /has the taint .*network-unavailable/,
        set: ({ name }, isBroken, sim) => setTaint(sim, name, "node.kubernetes.io/network-unavailable", isBroken),
    },
    "k0s does not start": {
        error: /k0s does not stay up|k0s is not responding|would not start on this host|unsupported configuration version|containerd 1 format/,
        set(host, isBroken) {
            if (!isBroken) {
                host.files.remove(DROP_IN);
                return;
            }
            host.files.write(DROP_IN, LEGACY_DROP_IN);
            host.killK0s();
        },
    },
} satisfies Record<string, Damage>;

export function isInterruption({ kind, detail, values }: SimEvent): boolean {
    const starts = detail === "service" && /start/.test(values?.["ACTION"] ?? "");
    return kind === "program" && (starts || detail === "reboot" || detail === "run-command");
}

/** Gives the cluster probe pods, kube-proxy, and a Calico like MKE's. */
export function addSystemPods({ cluster }: Simulation): void {
    enableSandboxes(cluster);
    addDaemonSet(cluster, "kube-proxy");
    addDaemonSet(cluster, "kube-router");
    addDaemonSet(cluster, "calico-node", "calico-system");
    for (const [name, { host }] of cluster.kubelets) syncSystemPods(cluster, host, name);
}

/** From now on, each of these hosts is damaged by its first interruption. Returns the growing list of them. */
export function harmOnInterruption(
    sim: Simulation,
    names: readonly string[],
    damage: Damage,
    also?: (event: SimEvent) => void,
): string[] {
    const harmed: string[] = [];
    sim.onEvent((event) => {
        const { host = "" } = event;
        if (isInterruption(event) && names.includes(host) && !harmed.includes(host)) {
            harmed.push(host);
            damage.set(sim.getHost(host), true, sim);
        }
        also?.(event);
    });
    return harmed;
}

/** No Node is cordoned or holds another back, and a refresh finds nothing to do. */
export async function assertRolledOut(fleet: Fleet, program: Partial<FleetProgram>): Promise<void> {
    const nodes = JSON.stringify(fleet.sim.cluster.store.list(RESOURCES.nodes));
    assert.doesNotMatch(nodes, /"unschedulable":true|pulumi-mke\/(restarting|upgrading|maintenance)"/);
    await fleet.stack.refresh();
    assert.deepEqual(await fleet.run(program), []);
}
