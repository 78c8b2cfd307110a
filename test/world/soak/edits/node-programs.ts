/** The programs of `--mode faults`, in which several stacks share a cluster and each resource has its machine's name. */
import type { RawObject } from "../../../../provider/model/raw-object";
import { isControllerName, isWorkerName } from "../../engine/queries";
import { connectionVia } from "../../engine/setup";
import type { Program, Stack } from "../../engine/stack";
import type { Simulation } from "../../sim";
import { nodeInputsFor } from "../../sim/node-inputs";
import type { Cluster } from "../cluster";
import type { TrialRandom } from "../random";

/** The edits between two commands. `mark` sets labels and taints, and `replace` replaces all controllers. */
export type Change = "add" | "remove" | "mark" | "flags" | "replace" | "revert" | "nothing";

const CHANGE_WEIGHTS = { add: 2, remove: 3, mark: 1, flags: 1, replace: 1, revert: 1, nothing: 1 };
/** Each edit is repeated by its weight, so that a random pick favours removals and additions. */
export const CHANGES = Object.entries(CHANGE_WEIGHTS).flatMap(([change, weight]) =>
    Array<Change>(weight).fill(change as Change),
);

/** Returns the inputs that the SDK would send for every node. `controllers` are the addresses of the controllers. */
export function baseInputs(sim: Simulation, stack: Stack, name: string, controllers: readonly string[]): RawObject {
    const connection = connectionVia(sim, stack.bastion);
    return { connection, cluster: { controllers, connection }, owner: `organization/project/${stack.name}/${name}` };
}

export class NodePrograms {
    /** The declared nodes, each with the inputs that edits have set. */
    private nodes = new Map<string, RawObject>();
    private previousNodes = new Map<string, RawObject>();
    private readonly restored = new Set<string>();
    private readonly owners = new Map<string, Stack>();

    constructor(
        private readonly cluster: Cluster,
        private readonly stacks: readonly Stack[],
        private readonly random: TrialRandom,
    ) {
        for (const name of cluster.running) this.add(name);
    }

    /** Applies an edit, preferably to `recentHost`. Returns the edited host, if the edit affects only one. */
    applyChange(change: Change, recentHost: string | undefined): string | undefined {
        const { cluster, random, nodes, previousNodes } = this;
        const declared = [...nodes.keys()];
        const controllers = declared.filter(isControllerName);
        const prefersRecent = recentHost !== undefined && random.chance(0.5);
        const choose = (names: string[]): string =>
            prefersRecent && names.includes(recentHost) ? recentHost : random.pick(names);
        const name = choose(declared);
        const setInputs = (inputs: RawObject): void => void nodes.set(name, { ...nodes.get(name), ...inputs });
        this.previousNodes = new Map(nodes);
        switch (change) {
            case "add": {
                const blank = [...cluster.controllers, ...cluster.workers].filter((machine) => !nodes.has(machine));
                const added = choose(blank);
                if (blank.length > 0) this.add(added);
                return added;
            }
            case "remove":
                if (isWorkerName(name) || controllers.length > 1) nodes.delete(name);
                return name;
            case "mark":
                if (isWorkerName(name) || cluster.controllerInputs["role"] !== "controller")
                    setInputs({ labels: { zone: random.word(2) }, taints: ["zone=here:PreferNoSchedule"] });
                return name;
            case "flags":
                setInputs({ installFlags: ["--debug"] });
                return name;
            case "replace":
                this.replaceControllers(controllers);
                return undefined;
            case "revert":
                if (previousNodes.size > 0) this.nodes = previousNodes;
                return undefined;
            case "nothing":
                return undefined;
        }
    }

    /** Declares a deleted node again, as an error advises if the node's state lists no remaining controller. */
    restore(name: string): void {
        this.nodes.set(name, {});
        this.restored.add(name);
    }

    /** Deletes the restored nodes again. Returns whether there were any. */
    deleteRestored(): boolean {
        const { size } = this.restored;
        for (const name of this.restored) this.nodes.delete(name);
        this.restored.clear();
        return size > 0;
    }

    programOf(stack: Stack): Program {
        const { sim, hostOf, nodeInputs, controllerInputs } = this.cluster;
        // A controller that is being removed stays in the list until it is gone.
        const running = sim.hosts.filter(({ units }) => units.get("k0scontroller") !== undefined);
        const names = new Set([...this.nodes.keys(), ...running.map(({ name }) => name)]);
        const controllers = [...names].filter(isControllerName);
        const argsOf = (name: string, editedInputs: RawObject): RawObject => ({
            ...nodeInputsFor(sim, name),
            ...baseInputs(sim, stack, name, controllers.map(hostOf)),
            host: hostOf(name),
            preflight: { os: false, minDiskMiB: false },
            drain: { timeout: 90 },
            ...nodeInputs,
            ...(isControllerName(name) ? controllerInputs : { role: "worker" }),
            ...editedInputs,
        });
        const ownedNodes = [...this.nodes].filter(([name]) => this.owners.get(name) === stack);
        return new Map(ownedNodes.map(([name, inputs]) => [name, argsOf(name, inputs)]));
    }

    private replaceControllers(oldControllers: readonly string[]): void {
        const unused = this.cluster.controllers.filter((name) => !oldControllers.includes(name));
        const successors = unused.slice(0, oldControllers.length);
        if (successors.length === 0) return;
        for (const name of oldControllers) this.nodes.delete(name);
        for (const name of successors) this.add(name);
    }

    /** Declares a node in the stack whose state has the node, or else in a random stack. */
    private add(name: string): void {
        const owner = this.stacks.find(({ state }) => state.has(name)) ?? this.random.pick(this.stacks);
        this.owners.set(name, owner);
        this.nodes.set(name, {});
    }
}
