/** A simulated cluster under the real Pulumi engine. */
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode, type MkeWorkerNodeArgs } from "pulumi-mke";
import { K0S_VERSION, type K0sConfig, type Simulation, startSimulation } from "../sim";
import { DOCUMENTED_VERSION, publishRelease } from "../sim/release";
import { Engine, type EngineOptions } from "./engine";

export interface EndToEndScene {
    readonly sim: Simulation;
    readonly engine: Engine;
    /** Registers these hosts as nodes, by their names in the simulation. */
    readonly program: (
        controllers: readonly string[],
        workers?: readonly string[],
        more?: Partial<MkeControllerNodeArgs>,
    ) => PulumiFn;
    close(): Promise<void>;
}

export interface SceneOptions {
    /** Simulated seconds for one real second. */
    readonly speed?: number;
    readonly engine?: EngineOptions;
    /** No cluster exists yet, and hosts can download k0s. */
    readonly isBlank?: boolean;
    /** k0s.yaml of the first controller. */
    readonly config?: K0sConfig;
    /** As in the simulation; default true. */
    readonly flapNewNodes?: boolean;
}

export type Start = (blank: readonly string[], options?: SceneOptions) => Promise<EndToEndScene>;

/** A simulated cluster of one controller, blank machines beside it, and a stack of the real engine. */
export async function startScene(
    pulumi: string,
    blank: readonly string[],
    options: SceneOptions = {},
): Promise<EndToEndScene> {
    const sim = await startSimulation({ speed: options.speed ?? 30, flapNewNodes: options.flapNewNodes ?? true });
    ["c1", ...blank].forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
    if (options.isBlank === true) for (const version of [K0S_VERSION, DOCUMENTED_VERSION]) publishRelease(sim, version);
    else sim.bootstrapController("c1", options.config);
    const engine = await Engine.start(pulumi, { fastStart: true, ...options.engine });
    return {
        sim,
        engine,
        program: (controllers, workers = [], more = {}) => programOf(sim, controllers, workers, more),
        close: async () => {
            await engine.close();
            await sim.close();
        },
    };
}

function programOf(
    sim: Simulation,
    controllers: readonly string[],
    workers: readonly string[],
    more: Partial<MkeControllerNodeArgs>,
): PulumiFn {
    const argsOf = (name: string): MkeWorkerNodeArgs => ({
        host: sim.getHost(name).address,
        connection: sim.connectionArgs(name),
        cluster: { controllers: ["c1", "c2", "c3"].flatMap((helper) => addressOf(sim, helper)) },
        preflight: { os: false, minDiskMiB: false },
        ...more,
    });
    return () => {
        for (const name of controllers) new MkeControllerNode(name, argsOf(name));
        for (const name of workers) new MkeWorkerNode(name, argsOf(name));
        return Promise.resolve();
    };
}

function addressOf(
    sim: Simulation,
    name: string,
): { host: string; connection: ReturnType<Simulation["connectionArgs"]> }[] {
    const known = sim.hosts.some((host) => host.name === name);
    return known ? [{ host: sim.getHost(name).address, connection: sim.connectionArgs(name) }] : [];
}
