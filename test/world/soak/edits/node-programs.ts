/** The programs of `--mode faults`, in which several stacks share a cluster and each resource has its machine's name. */
import type { RawObject } from "../../../../provider/model/raw-object";
import { connectionVia } from "../../engine/setup";
import type { Program, Stack } from "../../engine/stack";
import type { Simulation } from "../../sim";
import { nodeInputsFor } from "../../sim/node-inputs";
import type { Cluster } from "../cluster";
import type { TrialRandom } from "../random";

/** The edits between two commands. `mark` sets labels and taints. A repeated entry is more likely. */
export const CHANGES = [
    "add",
    "add",
    "remove",
    "remove",
    "remove",
    "mark",
    "flags",
    "replace",
    "revert",
    "nothing",
] as const;
export type Change = (typeof CHANGES)[number];

/** Returns the inputs that the SDK would send for every node. `controllers` are the addresses of the controllers. */
export function baseInputs(sim: Simulation, stack: Stack, name: string, controllers: readonly string[]): RawObject {
    const connection = connectionVia(sim, stack.bastion);
    return { connection, cluster: { controllers, connection }, owner: `organization/project/${stack.name}/${name}` };
}

export class NodePrograms {
    private nodes = new Map<string, RawObject>();
    private before = new Map<string, RawObject>();
    private readonly restored = new Set<string>();
    private readonly owners = new Map<string, Stack>();
    private readonly onFailure: "continue" | "fail";

    constructor(
        private readonly cluster: Cluster,
        private readonly stacks: readonly Stack[],
        private readonly random: TrialRandom,
    ) {
        this.onFailure = random.chance(0.3) ? "fail" : "continue";
        for (const name of cluster.running) this.add(name);
    }

    /** Applies an edit, preferably to the `recent` host. Returns the host that the edit has chosen. */
    change(change: Change, recent: string | undefined): string | undefined {
        const { controllers, workers } = this.cluster;
        const blank = [...controllers, ...workers].filter((name) => !this.nodes.has(name));
        const all = [...this.nodes.keys()];
        const own = all.filter((name) => name.startsWith("c"));
        const isRecent = recent !== undefined && this.random.chance(0.5);
        const name = isRecent && this.nodes.has(recent) ? recent : this.random.pick(all);
        const [before, nodes] = [this.before, this.nodes];
        this.before = new Map(nodes);
        const hasNode = name.startsWith("w") || this.cluster.controllerInputs["role"] !== "controller";
        const set = (more: RawObject): void => void nodes.set(name, { ...nodes.get(name), ...more });
        switch (change) {
            case "add": {
                const added = isRecent && blank.includes(recent) ? recent : this.random.pick(blank);
                if (blank.length > 0) this.add(added);
                return added;
            }
            case "remove":
                if (name.startsWith("w") || own.length > 1) nodes.delete(name);
                return name;
            case "mark":
                if (hasNode) set({ labels: { zone: this.random.word(2) }, taints: ["zone=here:PreferNoSchedule"] });
                return name;
            case "flags":
                set({ installFlags: ["--debug"] });
                return name;
            case "replace":
                this.replaceControllers(own);
                return undefined;
            case "revert":
                if (before.size > 0) this.nodes = before;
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

    of(stack: Stack): Program {
        const { sim, hostOf, nodeInputs, controllerInputs } = this.cluster;
        // A controller that is being removed stays in the list until it is gone.
        const running = sim.hosts.filter(({ units }) => units.get("k0scontroller") !== undefined);
        const all = new Set([...this.nodes.keys(), ...running.map(({ name }) => name)]);
        const controllers = [...all].filter((name) => name.startsWith("c"));
        const argsOf = (name: string, own: RawObject): RawObject => ({
            ...nodeInputsFor(sim, name),
            ...baseInputs(sim, stack, name, controllers.map(hostOf)),
            host: hostOf(name),
            preflight: { os: false, minDiskMiB: false },
            drain: { timeout: 90, onFailure: this.onFailure },
            ...nodeInputs,
            ...(name.startsWith("c") ? controllerInputs : { role: "worker" }),
            ...own,
        });
        const own = [...this.nodes].filter(([name]) => this.owners.get(name) === stack);
        return new Map(own.map(([name, inputs]) => [name, argsOf(name, inputs)]));
    }

    private replaceControllers(old: readonly string[]): void {
        const fresh = this.cluster.controllers.filter((name) => !old.includes(name)).slice(0, old.length);
        if (fresh.length === 0) return;
        for (const name of old) this.nodes.delete(name);
        for (const name of fresh) this.add(name);
    }

    /** A node stays with the stack whose state has it. */
    private add(name: string): void {
        const owner = this.stacks.find(({ state }) => state.has(name)) ?? this.random.pick(this.stacks);
        this.owners.set(name, owner);
        this.nodes.set(name, {});
    }
}
