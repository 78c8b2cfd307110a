/** Starts a simulation and connects a stack to it. */
import { type Simulation, startSimulation } from "../sim";
import type { Bastion } from "../sim/servers/bastion";
import type { SimConnection, SimulationOptions } from "../sim/simulation";
import type { Patch } from "./simulated-process";
import { Stack } from "./stack";

/** Runs the action with an empty simulation and an empty stack, then closes the simulation. Requires `useVirtualTime`. */
export async function withSimulation<T>(
    options: SimulationOptions & { readonly patches?: readonly Patch[] | undefined },
    action: (sim: Simulation, stack: Stack) => Promise<T>,
): Promise<T> {
    const sim = await startSimulation({ speed: 1, flapNewNodes: false, ...options });
    try {
        return await action(sim, await addStack(sim, "stack", options.patches));
    } finally {
        sim.onEvent(undefined);
        await sim.close();
    }
}

/** Each stack has its own SSH bastion, so that suspending one stack does not block the connections of another. */
export async function addStack(sim: Simulation, name: string, patches: readonly Patch[] = []): Promise<Stack> {
    return new Stack(name, await sim.addBastion(), patches);
}

/** Returns the `connection` input that reaches every host through this bastion. */
export function connectionVia(sim: Simulation, { port }: Bastion): SimConnection {
    return { ...sim.connectionArgs("c1"), proxy: { ...sim.bastion, port } };
}
