/** Setup and clients that the simulation's own tests share. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Client } from "ssh2";
import { openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { type Simulation, type SimulationOptions, startSimulation } from ".";

export const deadline = (): Deadline => Deadline.afterSeconds(60);

const openResources: { close(): unknown }[] = [];

/** Registers a client or server that `closeAll` closes, and returns the same object. */
export function autoClose<T extends { close(): unknown }>(resource: T): T {
    openResources.push(resource);
    return resource;
}

/** Closes the registered resources, newest first. Each suite calls this function after each test. */
export async function closeAll(): Promise<void> {
    for (const resource of openResources.splice(0).reverse()) await resource.close();
}

/** Starts a simulation with the hosts c1, c2, … at 10.77.0.11, .12, …. c1 is a controller, and the rest are blank. */
export async function startWithHosts(hostCount: number, options?: SimulationOptions): Promise<Simulation> {
    const sim = autoClose(await startSimulation(options));
    for (let index = 1; index <= hostCount; index += 1) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
    sim.bootstrapController("c1");
    return sim;
}

export function memberId(sim: Simulation, name: string): bigint {
    return sim.members().find((member) => member.name === name)?.id ?? assert.fail(`${name} is not an etcd member`);
}

/** Opens the provider's SSH adapter for the host, through the bastion. */
export function openSimHost(sim: Simulation, name: string, overrides: Partial<Connection> = {}) {
    const dialOptions = { dialErrorLimit: 0, perDialTimeout: 60 };
    const connection = { ...sim.connectionArgs(name), ...dialOptions, proxy: { ...sim.bastion, ...dialOptions } };
    return openHost(sim.getHost(name).address, { ...connection, ...overrides });
}

/** Connects a plain SSH client directly to the host. */
export async function connectSsh(sim: Simulation, name: string): Promise<Client> {
    const { host, port, user, privateKey } = await sim.directConnectionArgs(name);
    const client = new Client().connect({ host, port, username: user, privateKey });
    autoClose({ close: () => client.end() });
    await once(client, "ready");
    return client.setNoDelay(true).on("error", () => undefined);
}
