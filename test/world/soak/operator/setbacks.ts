/** What goes wrong while the operator's request is under way, and when. */
import { DAMAGES, setTaint } from "../../../scenes/rollout/harm";
import { type App, type AppOptions, CLOUDNATIVE_PG, RESOURCES, type SimEvent, VIRTUAL_MACHINE, ZONE } from "../../sim";
import { isCordon, isEviction, isReset, type Scene } from "../../engine/scene";
import { CUSTOM_OWNERS, MANAGED } from "./applications";
import { zoneOf } from "./requests";

export interface Setback {
    readonly title: string;
    /** The hosts that it can strike. `old` ones leave or reboot. */
    readonly strikes: "new nodes" | "new workers" | "new controllers" | "old nodes" | "old workers";
    /** Such a node cannot take over from its predecessor. */
    readonly disables?: true;
    /** It may also begin during a run, or between two. */
    readonly mayBeLate?: true;
    /** Returns the repair. */
    readonly cause: (scene: Scene, name: string) => () => void;
}

export const SETBACKS: readonly Setback[] = [
    {
        title: "the power fails",
        strikes: "new nodes",
        disables: true,
        mayBeLate: true,
        cause({ sim }, name) {
            sim.find(name).powerOff();
            return () => sim.find(name).powerOn();
        },
    },
    {
        title: "the CNI's pod fails",
        strikes: "new nodes",
        disables: true,
        mayBeLate: true,
        cause(scene, name) {
            const host = scene.sim.find(name);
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
        strikes: "new workers",
        disables: true,
        cause(scene, name) {
            const set = (isSet: boolean): void =>
                setTaint(scene.sim, name, "node.cloudprovider.kubernetes.io/uninitialized", isSet);
            set(true);
            const off = scene.on(({ what }) => (what === `${name} NotReady` ? set(true) : undefined));
            return () => {
                off();
                set(false);
            };
        },
    },
    {
        title: "an application's image cannot be pulled",
        strikes: "new workers",
        cause({ sim }, name) {
            const images = sim.find(name).missingImages.add("web");
            return () => void images.delete("web");
        },
    },
    {
        title: "a DaemonSet's image cannot be pulled",
        strikes: "new workers",
        cause(scene, name) {
            const images = scene.sim.find(name).missingImages.add("agent");
            const { pods } = ensureApplication(scene, { name: "agent", kind: "DaemonSet" });
            pods.find(({ daemonOf }) => daemonOf === name)?.terminate();
            return () => void images.delete("agent");
        },
    },
    {
        title: "the machine cannot run virtual machines",
        strikes: "new workers",
        cause(scene, name) {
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
        strikes: "old workers",
        cause(scene) {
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
        strikes: "old workers",
        cause(scene, name) {
            if (scene.apps.all.some(({ options }) => options.name === "ordered")) return () => undefined;
            const on = [name, ...firstWorkers(scene).filter((other) => other !== name)];
            const images = scene.sim.find(name).missingImages.add("ordered");
            ensureApplication(scene, { name: "ordered", kind: "StatefulSet", ordered: true, on });
            return () => void images.delete("ordered");
        },
    },
    {
        title: "the machine is in another zone",
        strikes: "new workers",
        cause({ apps }, name) {
            apps.label(name, { [ZONE]: "elsewhere" });
            return () => apps.label(name, { [ZONE]: zoneOf(name) });
        },
    },
    {
        title: "the balancer lacks the target",
        strikes: "new controllers",
        cause(scene, name) {
            scene.retarget(scene.targets.replace(name, ""));
            return () => scene.retarget(`${scene.targets} ${name}`);
        },
    },
    {
        title: "hooks fail",
        strikes: "old nodes",
        cause({ sim }, name) {
            const failing = sim.find(name).failing.set("run-command", "sh: cannot fork");
            return () => void failing.delete("run-command");
        },
    },
    {
        title: "a budget holds the last storage replica",
        strikes: "old workers",
        cause({ apps, sim }, name) {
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

/** A setback can strike several hosts, and needs its application once. */
function ensureApplication({ apps }: Scene, options: AppOptions): App {
    return apps.all.find((app) => app.options.name === options.name) ?? apps.add({ nodeSelector: MANAGED, ...options });
}

function firstWorkers(scene: Scene): string[] {
    return ["w1", "w2", "w3"].filter((name) => scene.node(name));
}

export const MOMENTS: Readonly<Record<string, (event: SimEvent) => boolean>> = {
    "a Node becomes Ready": ({ what }) => /^[cw]\d Ready$/.test(what),
    "a cordon": isCordon,
    "an eviction": isEviction,
    "a claim's deletion, or a hook": ({ what }) => what === "run-command" || what.includes("/persistentvolumeclaims/"),
    "a hook": ({ what }) => what === "run-command",
    "a reset or a reboot": (event) => isReset(event) || event.what === "reboot",
};
