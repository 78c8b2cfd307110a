/** The catalogue of faults that `--mode operator` injects into nodes and applications. */
import { DAMAGES, setTaint } from "../../engine/harm";
import type { Scene } from "../../engine/scene";
import { type App, type AppOptions, CLOUDNATIVE_PG, RESOURCES, VIRTUAL_MACHINE, ZONE } from "../../sim";
import { zoneOf } from "../edits/requests";
import { CUSTOM_OWNERS, MANAGED } from "../workloads/applications";
import { cutPower, failImagePull, type Repair } from "./temporary";

export interface WorkloadFault {
    readonly title: string;
    /** The hosts that the fault can affect. Old nodes are those that leave or reboot. */
    readonly targets: "new nodes" | "new workers" | "new controllers" | "old nodes" | "old workers";
    /** An affected node cannot take over from its predecessor. */
    readonly disablesNode?: true;
    /** The fault may also begin during a run, or between two runs. */
    readonly mayBeLate?: true;
    /** Injects the fault into the named host. */
    readonly inject: (scene: Scene, name: string) => Repair;
}

const STARTUP_TAINT = "node.cloudprovider.kubernetes.io/uninitialized";

export const WORKLOAD_FAULTS: readonly WorkloadFault[] = [
    {
        title: "the power fails",
        targets: "new nodes",
        disablesNode: true,
        mayBeLate: true,
        inject: ({ sim }, name) => cutPower(sim.getHost(name)),
    },
    {
        title: "the CNI's pod fails",
        targets: "new nodes",
        disablesNode: true,
        mayBeLate: true,
        inject(scene, name) {
            const host = scene.sim.getHost(name);
            const setBroken = (isBroken: boolean): void => {
                if (scene.node(name)) DAMAGES["a DaemonSet in another namespace fails"].set(host, isBroken, scene.sim);
                // A host that has not joined has no pod to break yet, so the pod's image is withheld instead.
                else if (isBroken) host.missingImages.add("calico-node");
                else host.missingImages.delete("calico-node");
            };
            setBroken(true);
            return () => setBroken(false);
        },
    },
    {
        title: "a startup taint stays",
        targets: "new workers",
        disablesNode: true,
        inject(scene, name) {
            const setTainted = (isTainted: boolean): void => setTaint(scene.sim, name, STARTUP_TAINT, isTainted);
            setTainted(true);
            // A Node is NotReady when it registers, which may not have happened yet.
            const unsubscribe = scene.on(({ detail }) => {
                if (detail === `${name} NotReady`) setTainted(true);
            });
            return () => {
                unsubscribe();
                setTainted(false);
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
            pods.find(({ daemonSetNode }) => daemonSetNode === name)?.terminate();
            return repair;
        },
    },
    {
        title: "the machine cannot run virtual machines",
        targets: "new workers",
        inject(scene, name) {
            const label = (worker: string, kvm: string): void => scene.apps.label(worker, { kvm });
            if (!findApplication(scene, "guest"))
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
            const owners = [CLOUDNATIVE_PG, ...CUSTOM_OWNERS];
            // The number of applications varies the owner without a random draw.
            const owner = owners[scene.apps.all.length % owners.length];
            const placement = { on: initialWorkers(scene), antiAffinity: false };
            const app = ensureApplication(scene, { name: "ledger", ...owner, ...placement, volume: "network" });
            app.isStuck = true;
            return () => (app.isStuck = false);
        },
    },
    {
        title: "the first pod of an ordered set cannot start",
        targets: "old workers",
        inject(scene, name) {
            if (findApplication(scene, "ordered")) return () => undefined;
            const on = [name, ...initialWorkers(scene).filter((worker) => worker !== name)];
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

function findApplication({ apps }: Scene, name: string): App | undefined {
    return apps.all.find(({ options }) => options.name === name);
}

/** A fault can affect several hosts, but adds its application only once. */
function ensureApplication(scene: Scene, options: AppOptions): App {
    return findApplication(scene, options.name) ?? scene.apps.add({ nodeSelector: MANAGED, ...options });
}

function initialWorkers(scene: Scene): string[] {
    return ["w1", "w2", "w3"].filter((name) => scene.node(name));
}
