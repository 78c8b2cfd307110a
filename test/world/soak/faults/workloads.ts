/** The catalogue of faults that `--mode operator` injects into nodes and applications. */
import { DAMAGES, setTaint } from "../../../scenes/rollout/harm";
import { type App, type AppOptions, CLOUDNATIVE_PG, RESOURCES, VIRTUAL_MACHINE, ZONE } from "../../sim";
import type { Scene } from "../../engine/scene";
import { CUSTOM_OWNERS, MANAGED } from "../workloads/applications";
import { zoneOf } from "../edits/requests";
import { cutPower, failImagePull, type Repair } from "./temporary";

export interface WorkloadFault {
    readonly title: string;
    /** The hosts that the fault can affect. Old nodes are those that leave or reboot. */
    readonly targets: "new nodes" | "new workers" | "new controllers" | "old nodes" | "old workers";
    /** An affected node cannot take over from its predecessor. */
    readonly disables?: true;
    /** The fault may also begin during a run, or between two runs. */
    readonly mayBeLate?: true;
    readonly inject: (scene: Scene, name: string) => Repair;
}

export const WORKLOAD_FAULTS: readonly WorkloadFault[] = [
    {
        title: "the power fails",
        targets: "new nodes",
        disables: true,
        mayBeLate: true,
        inject: ({ sim }, name) => cutPower(sim.getHost(name)),
    },
    {
        title: "the CNI's pod fails",
        targets: "new nodes",
        disables: true,
        mayBeLate: true,
        inject(scene, name) {
            const host = scene.sim.getHost(name);
            const set = (isBroken: boolean): void => {
                if (scene.node(name)) DAMAGES["a DaemonSet in another namespace fails"].set(host, isBroken, scene.sim);
                else host.missingImages[isBroken ? "add" : "delete"]("calico-node");
            };
            set(true);
            return () => set(false);
        },
    },
    {
        title: "a startup taint stays",
        targets: "new workers",
        disables: true,
        inject(scene, name) {
            const set = (isSet: boolean): void =>
                setTaint(scene.sim, name, "node.cloudprovider.kubernetes.io/uninitialized", isSet);
            set(true);
            const off = scene.on(({ detail }) => (detail === `${name} NotReady` ? set(true) : undefined));
            return () => {
                off();
                set(false);
            };
        },
    },
    {
        title: "an application's image cannot be pulled",
        targets: "new workers",
        inject: ({ sim }, name) => failImagePull(sim.getHost(name), "web"),
    },
    {
        title: "a DaemonSet's image cannot be pulled",
        targets: "new workers",
        inject(scene, name) {
            const repair = failImagePull(scene.sim.getHost(name), "agent");
            const { pods } = ensureApplication(scene, { name: "agent", kind: "DaemonSet" });
            pods.find(({ daemonSetNode: daemonOf }) => daemonOf === name)?.terminate();
            return repair;
        },
    },
    {
        title: "the machine cannot run virtual machines",
        targets: "new workers",
        inject(scene, name) {
            const label = (worker: string, kvm: string): void => scene.apps.label(worker, { kvm });
            if (!scene.apps.all.some(({ options }) => options.name === "guest"))
                for (const worker of ["w1", "w2", "w3", "w4", "w5", "w6"]) label(worker, "true");
            ensureApplication(scene, { name: "guest", ...VIRTUAL_MACHINE, on: ["w1"], nodeSelector: { kvm: "true" } });
            label(name, "false");
            return () => label(name, "true");
        },
    },
    {
        title: "an operator is stuck",
        targets: "old workers",
        inject(scene) {
            const on = firstWorkers(scene);
            const owners = [CLOUDNATIVE_PG, ...CUSTOM_OWNERS];
            const owner = owners[scene.apps.all.length % owners.length];
            const app = ensureApplication(scene, {
                name: "ledger",
                ...owner,
                on,
                volume: "network",
                antiAffinity: false,
            });
            app.isStuck = true;
            return () => (app.isStuck = false);
        },
    },
    {
        title: "the first pod of an ordered set cannot start",
        targets: "old workers",
        inject(scene, name) {
            if (scene.apps.all.some(({ options }) => options.name === "ordered")) return () => undefined;
            const on = [name, ...firstWorkers(scene).filter((other) => other !== name)];
            const repair = failImagePull(scene.sim.getHost(name), "ordered");
            ensureApplication(scene, { name: "ordered", kind: "StatefulSet", ordered: true, on });
            return repair;
        },
    },
    {
        title: "the machine is in another zone",
        targets: "new workers",
        inject({ apps }, name) {
            apps.label(name, { [ZONE]: "elsewhere" });
            return () => apps.label(name, { [ZONE]: zoneOf(name) });
        },
    },
    {
        title: "the balancer lacks the target",
        targets: "new controllers",
        inject(scene, name) {
            scene.retarget(scene.targets.replace(name, ""));
            return () => scene.retarget(`${scene.targets} ${name}`);
        },
    },
    {
        title: "hooks fail",
        targets: "old nodes",
        inject({ sim }, name) {
            const failing = sim.getHost(name).failingScripts.set("run-command", "sh: cannot fork");
            return () => void failing.delete("run-command");
        },
    },
    {
        title: "a budget holds the last storage replica",
        targets: "old workers",
        inject({ apps, sim }, name) {
            const { options, namespace } = apps.add({
                name: `replica-${name}`,
                on: [name],
                nodeSelector: MANAGED,
                volume: "hostPath",
                budget: { minAvailable: 1 },
            });
            return () => sim.cluster.store.delete(RESOURCES.budgets, options.name, namespace);
        },
    },
];

/** A fault can affect several hosts, but adds its application only once. */
function ensureApplication({ apps }: Scene, options: AppOptions): App {
    return apps.all.find((app) => app.options.name === options.name) ?? apps.add({ nodeSelector: MANAGED, ...options });
}

function firstWorkers(scene: Scene): string[] {
    return ["w1", "w2", "w3"].filter((name) => scene.node(name));
}
