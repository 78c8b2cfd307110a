/** Blank simulated machines and a stack whose control plane has `bootstrap: true`, for tests of bootstrap and restore. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { JOIN_GUARD_PATH } from "../../../provider/adapters/k0s/join-guard";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import type { HostMarker } from "../../../provider/model/host";
import { K0S_VERSION, type SimEvent, type Simulation } from "../sim";
import { publishRelease } from "../sim/release";
import { differences } from "./convergence";
import { isChange, subscribe } from "./events";
import { markerText } from "./queries";
import { register } from "./sdk-program";
import { addStack, connectionVia, withSimulation } from "./setup";
import type { Outcome, Stack, UpOptions } from "./stack";

/** The name of the resource whose random ID, the ticket, permits one bootstrap (see docs/safety.md 27). */
export const BOOTSTRAP_RESOURCE = "cp-bootstrap";
const CONTROLLERS = ["c1", "c2", "c3", "c4", "c5", "c6"];
const WORKERS = ["w1", "w2"];
const SETTLE_SECONDS = 120;

export interface BootstrapUpOptions
    extends Partial<Omit<MkeControlPlaneArgs, "hosts">>, Pick<UpOptions, "failsExport"> {
    readonly stack?: Stack;
    /** Hosts of a pool that shares `k0s` and `upgrade` with the control plane. */
    readonly workers?: readonly string[];
    readonly pool?: Partial<MkeWorkerPoolArgs>;
    /** The keys of the controllers in the `hosts` input. Default: the names of their machines. */
    readonly keys?: readonly string[];
    /** Registers only these resources. In an otherwise empty stack, this has the effect of `--target`. */
    readonly only?: readonly string[];
}

export class BootstrapFixture {
    /** Adds the machines to an empty simulation. */
    constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
    ) {
        CONTROLLERS.forEach((name, index) => sim.addHost(name, { address: `10.91.0.${11 + index}` }));
        WORKERS.forEach((name, index) => sim.addHost(name, { address: `10.91.0.${21 + index}` }));
        publishRelease(sim, K0S_VERSION);
    }

    static use<T>(seed: number, action: (fixture: BootstrapFixture) => Promise<T>): Promise<T> {
        return withSimulation({ seed }, (sim, stack) => action(new BootstrapFixture(sim, stack)));
    }

    addAnotherStack(name: string): Promise<Stack> {
        return addStack(this.sim, name);
    }

    /** Runs `pulumi up`, and returns the outcome of each step. */
    async run(
        hosts: readonly string[],
        { stack = this.stack, keys = hosts, only, workers = [], pool, failsExport, ...args }: BootstrapUpOptions = {},
    ): Promise<readonly Outcome[]> {
        const { sim } = this;
        const { program, dependencies } = await register(stack.name, () => {
            const shared = {
                connection: connectionVia(sim, stack.bastion),
                k0s: args.k0s ?? { version: K0S_VERSION },
                timeouts: { connect: 20 },
                ...omitUndefined({ upgrade: args.upgrade }),
            };
            const { nodes, cluster } = new MkeControlPlane("cp", {
                ...shared,
                hosts: Object.fromEntries(hosts.map((name, index) => [keys[index] ?? name, sim.getHost(name).address])),
                bootstrap: true,
                ...args,
            });
            const addresses = workers.map((name) => sim.getHost(name).address);
            const workerPool = new MkeWorkerPool("pool", { ...shared, cluster, hosts: addresses, ...pool });
            return [...Object.values(nodes), ...Object.values(workerPool.nodes)];
        });
        const targeted = new Map([...program].filter(([name]) => only?.includes(name) ?? true));
        return stack.up(targeted, { dependencies, ...omitUndefined({ failsExport }) });
    }

    /** Runs `pulumi up`, and returns its errors or "". */
    async tryUp(hosts: readonly string[], options?: BootstrapUpOptions): Promise<string> {
        return errorsOf(await this.run(hosts, options));
    }

    async up(hosts: readonly string[], options?: BootstrapUpOptions): Promise<void> {
        assert.equal(await this.tryUp(hosts, options), "");
    }

    /** Runs an `up` that is killed right after the first matching change. Returns whether a change matched. */
    async upUntilKilled(
        hosts: readonly string[],
        shouldKill: (change: SimEvent, count: number) => boolean,
        options: BootstrapUpOptions = {},
    ): Promise<boolean> {
        let changeCount = 0;
        let isKilled = false;
        const unsubscribe = subscribe(this.sim, (event) => {
            if (isKilled || !isChange(event) || !shouldKill(event, ++changeCount)) return;
            isKilled = true;
            (options.stack ?? this.stack).kill();
        });
        await this.run(hosts, options);
        unsubscribe();
        return isKilled;
    }

    async destroy(stack: Stack = this.stack): Promise<void> {
        assert.equal(errorsOf(await stack.up(new Map())), "");
    }

    async refresh(): Promise<void> {
        await this.wait();
        assert.equal(errorsOf(await this.stack.refresh()), "");
    }

    /** Lets the cluster settle. */
    wait(): Promise<void> {
        return sleep(SETTLE_SECONDS * 1000);
    }

    /** The number of clusters that were ever created. */
    get clustersCreated(): number {
        return this.sim.world.clusters.length;
    }

    /** The number of changes to hosts and clusters so far. */
    get changeCount(): number {
        return this.sim.events.filter(isChange).length;
    }

    /** Returns the marker: the file in which the provider records the host's owner, cluster and current operation. */
    markerOn(name: string): HostMarker | undefined {
        const text = markerText(this.sim.getHost(name));
        return text === "" ? undefined : (JSON.parse(text) as HostMarker);
    }

    /** Asserts that only one cluster was created, that it has exactly these controllers, and that each has finished its join. */
    assertCluster(hosts: readonly string[]): void {
        assert.equal(this.clustersCreated, 1, "clusters created");
        assert.deepEqual(differences(this.sim, hosts), []);
        for (const name of hosts) {
            const { units, files } = this.sim.getHost(name);
            const { clusterId, operation } = this.markerOn(name) ?? {};
            assert.deepEqual([clusterId, operation], [this.sim.cluster.id, undefined], `marker of ${name}`);
            // The token file and a systemd drop-in (the join guard) keep k0s from creating a second cluster.
            assert.ok(units.installed?.args.includes("--token-file=/etc/k0s/k0stoken"), `${name} has no token file`);
            assert.ok(files.isFile(JOIN_GUARD_PATH), `${name} has no join guard`);
            assert.deepEqual(files.list("/usr/local/bin"), ["k0s"]);
        }
    }
}

function errorsOf(outcomes: readonly Outcome[]): string {
    return outcomes.flatMap(({ error }) => error?.message ?? []).join("\n");
}
