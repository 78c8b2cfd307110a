import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { JOIN_GUARD_PATH } from "../../../provider/adapters/k0s/join-guard";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import type { HostMarker } from "../../../provider/model/host";
import { K0S_VERSION, type SimEvent, type Simulation, startSimulation } from "../sim";
import { publishRelease } from "../sim/release";
import { LOOKING } from "../support/looking";
import { differences } from "./convergence";
import { register } from "./sdk-program";
import { type Outcome, Stack } from "./stack";

export const TICKET = "cp-bootstrap";
const MACHINES = ["c1", "c2", "c3", "c4", "c5", "c6"];
const WORKERS = ["w1", "w2"];
const SETTLE_SECONDS = 120;

export interface SiteProgram extends Partial<Omit<MkeControlPlaneArgs, "hosts">> {
    readonly stack?: Stack;
    /** Hosts of a pool that shares `k0s` and `upgrade` with the control plane. */
    readonly workers?: readonly string[];
    readonly pool?: Partial<MkeWorkerPoolArgs>;
    /** Keys of the hosts; default: their names. */
    readonly keys?: readonly string[];
    /** As `--target`, in a stack that has no other resources. */
    readonly only?: readonly string[];
}

/** Blank simulated machines and a stack whose control plane has `bootstrap: true`. Requires `hurryTime`. */
export class Site {
    operations = 0;

    private constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
    ) {}

    static async use<T>(seed: number, action: (site: Site) => Promise<T>): Promise<T> {
        const sim = await startSimulation({ speed: 1, wobble: false, seed });
        try {
            MACHINES.forEach((name, at) => sim.host(name, { address: `10.91.0.${11 + at}` }));
            WORKERS.forEach((name, at) => sim.host(name, { address: `10.91.0.${21 + at}` }));
            publishRelease(sim, K0S_VERSION);
            return await action(new Site(sim, new Stack("stack", await sim.anotherBastion(), [])));
        } finally {
            await sim.close();
        }
    }

    async anotherStack(name: string): Promise<Stack> {
        return new Stack(name, await this.sim.anotherBastion(), []);
    }

    /** `pulumi up`. Returns its errors, or "". */
    async tryUp(
        hosts: readonly string[],
        { stack = this.stack, keys = hosts, only, workers = [], pool, ...args }: SiteProgram = {},
    ): Promise<string> {
        const { sim } = this;
        const { program, dependencies } = await register(stack.name, () => {
            const shared = {
                connection: { ...sim.connectionArgs("c1"), proxy: { ...sim.bastion, port: stack.way.port } },
                k0s: args.k0s ?? { version: K0S_VERSION },
                timeouts: { connect: 20 },
                ...(args.upgrade !== undefined && { upgrade: args.upgrade }),
            };
            const { nodes, cluster } = new MkeControlPlane("cp", {
                ...shared,
                hosts: Object.fromEntries(hosts.map((name, at) => [keys[at] ?? name, sim.find(name).address])),
                bootstrap: true,
                ...args,
            });
            const addresses = workers.map((name) => sim.find(name).address);
            const workerPool = new MkeWorkerPool("pool", { ...shared, cluster, hosts: addresses, ...pool });
            return [...Object.values(nodes), ...Object.values(workerPool.nodes)];
        });
        const targeted = new Map([...program].filter(([name]) => only?.includes(name) ?? true));
        return this.errorsOf(await stack.up(targeted, { dependencies }));
    }

    async up(hosts: readonly string[], program?: SiteProgram): Promise<void> {
        assert.equal(await this.tryUp(hosts, program), "");
    }

    /** An `up` that is killed right after the first change that matches. Returns whether there was one. */
    async killedUp(
        hosts: readonly string[],
        at: (change: SimEvent, count: number) => boolean,
        program: SiteProgram = {},
    ): Promise<boolean> {
        const { stack = this.stack } = program;
        let [count, isKilled] = [0, false];
        this.sim.onEvent((event) => {
            if (isKilled || !isChange(event) || !at(event, ++count)) return;
            isKilled = true;
            stack.suspend();
            stack.kill();
        });
        await this.tryUp(hosts, program);
        this.sim.onEvent(undefined);
        return isKilled;
    }

    async destroy(stack: Stack = this.stack): Promise<void> {
        assert.equal(this.errorsOf(await stack.up(new Map())), "");
    }

    async refresh(): Promise<void> {
        await this.wait();
        assert.equal(this.errorsOf(await this.stack.refresh()), "");
    }

    wait(): Promise<void> {
        return sleep(SETTLE_SECONDS * 1000);
    }

    /** How many clusters were ever created here. */
    get founded(): number {
        return this.sim.world.clusters.length;
    }

    /** How many changes were made to hosts and clusters so far. */
    get changes(): number {
        return this.sim.events.filter(isChange).length;
    }

    markerOn(name: string): HostMarker | undefined {
        const text = this.sim.find(name).files.text(MARKER_PATH);
        return text === undefined ? undefined : (JSON.parse(text) as HostMarker);
    }

    /** One cluster was ever created; it consists of these controllers, and each of them is finished and sealed. */
    assertCluster(hosts: readonly string[]): void {
        assert.equal(this.founded, 1, "clusters created");
        assert.deepEqual(differences(this.sim, hosts), []);
        for (const name of hosts) {
            const { units, files } = this.sim.find(name);
            const { clusterId, operation } = this.markerOn(name) ?? {};
            assert.deepEqual([clusterId, operation], [this.sim.cluster.id, undefined], `marker of ${name}`);
            assert.ok(units.installed?.args.includes("--token-file=/etc/k0s/k0stoken"), `${name} is not sealed`);
            assert.ok(files.isFile(JOIN_GUARD_PATH), `${name} has no join guard`);
            assert.deepEqual(files.list("/usr/local/bin"), ["k0s"]);
        }
    }

    private errorsOf(outcomes: readonly Outcome[]): string {
        this.operations += outcomes.length;
        return outcomes.flatMap(({ error }) => error?.message ?? []).join("\n");
    }
}

function isChange({ kind, what }: SimEvent): boolean {
    return kind === "api-write" || kind === "etcd-write" || (kind === "program" && !LOOKING.has(what));
}
