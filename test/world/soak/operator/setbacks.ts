/** What goes wrong while the operator's request is under way, and when. */
import { DAMAGES, setTaint } from "../../../scenes/rollout/harm";
import { RESOURCES, type SimEvent, ZONE } from "../../sim";
import { isCordon, isEviction, isReset, type Scene } from "../scene";
import { MANAGED, zoneOf } from "./requests";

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

export const MOMENTS: Readonly<Record<string, (event: SimEvent) => boolean>> = {
    "a Node becomes Ready": ({ what }) => /^[cw]\d Ready$/.test(what),
    "a cordon": isCordon,
    "an eviction": isEviction,
    "a hook": ({ what }) => what === "run-command",
    "a reset or a reboot": (event) => isReset(event) || event.what === "reboot",
};
