import type { RawObject } from "../../../provider/model/raw-object";
import { programOf } from "../sim/program-of";
import type { Cluster } from "./cluster";
import type { Dice } from "./dice";
import type { Program, Stack } from "../engine/stack";

/** What is changed in a program between two commands. */
export const CHANGES = [
    "add",
    "add",
    "remove",
    "remove",
    "remove",
    "mark",
    "flags",
    "replace",
    "back",
    "nothing",
] as const;
export type Change = (typeof CHANGES)[number];

/** The programs of all stacks of one cluster, as people change them. */
export class Programs {
    private nodes = new Map<string, RawObject>();
    private before = new Map<string, RawObject>();
    private readonly passing = new Set<string>();
    private readonly owners = new Map<string, Stack>();
    private readonly onFailure: "continue" | "fail";

    constructor(
        private readonly cluster: Cluster,
        private readonly stacks: readonly Stack[],
        private readonly dice: Dice,
    ) {
        this.onFailure = dice.chance(0.3) ? "fail" : "continue";
        for (const name of cluster.running) this.add(name);
    }

    /** `recent`: what something just happened to, which a person is likely to care about. Answers what was changed. */
    change(change: Change, recent: string | undefined): string | undefined {
        const { controllers, workers } = this.cluster;
        const blank = [...controllers, ...workers].filter((name) => !this.nodes.has(name));
        const all = [...this.nodes.keys()];
        const own = all.filter((name) => name.startsWith("c"));
        const isRecent = recent !== undefined && this.dice.chance(0.5);
        const name = isRecent && this.nodes.has(recent) ? recent : this.dice.pick(all);
        const [before, nodes] = [this.before, this.nodes];
        this.before = new Map(nodes);
        const hasNode = name.startsWith("w") || this.cluster.ofController["role"] !== "controller";
        const set = (more: RawObject): void => void nodes.set(name, { ...nodes.get(name), ...more });
        switch (change) {
            case "add": {
                const added = isRecent && blank.includes(recent) ? recent : this.dice.pick(blank);
                if (blank.length > 0) this.add(added);
                return added;
            }
            case "remove":
                if (name.startsWith("w") || own.length > 1) nodes.delete(name);
                return name;
            case "mark":
                if (hasNode) set({ labels: { zone: this.dice.word(2) }, taints: ["zone=here:PreferNoSchedule"] });
                return name;
            case "flags":
                set({ installFlags: ["--debug"] });
                return name;
            case "replace":
                this.replaceControllers(own);
                return undefined;
            case "back":
                if (before.size > 0) this.nodes = before;
                return undefined;
            case "nothing":
                return undefined;
        }
    }

    /** As an error says whose node cannot go by what its state knows of the cluster: it is there once more, and then removed again. */
    putBack(name: string): void {
        this.nodes.set(name, {});
        this.passing.add(name);
    }

    /** After an `up` that succeeded. Answers whether anything was there only for it. */
    takeAwayAgain(): boolean {
        const { size } = this.passing;
        for (const name of this.passing) this.nodes.delete(name);
        this.passing.clear();
        return size > 0;
    }

    of(stack: Stack): Program {
        const { sim, hostOf, ofNode, ofController } = this.cluster;
        // Those that are to go stay in the list until they are gone.
        const running = sim.hosts.filter(({ units }) => units.get("k0scontroller") !== undefined);
        const all = new Set([...this.nodes.keys(), ...running.map(({ name }) => name)]);
        const controllers = [...all].filter((name) => name.startsWith("c"));
        const login = sim.connectionArgs("c1");
        const connection = { ...login, proxy: { ...login.proxy, port: stack.way.port } };
        const argsOf = (name: string, own: RawObject): RawObject => ({
            ...programOf(sim, name),
            host: hostOf(name),
            connection,
            cluster: { controllers: controllers.map(hostOf), connection },
            owner: `organization/project/${stack.name}/${name}`,
            preflight: { os: false, minDiskMiB: false },
            drain: { timeout: 90, onFailure: this.onFailure },
            ...ofNode,
            ...(name.startsWith("c") ? ofController : { role: "worker" }),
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

    /** A node that one stack still has is never made by another one. */
    private add(name: string): void {
        const owner = this.stacks.find(({ state }) => state.has(name)) ?? this.dice.pick(this.stacks);
        this.owners.set(name, owner);
        this.nodes.set(name, {});
    }
}
