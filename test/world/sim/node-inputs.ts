/** Helpers that build a node's inputs and call the provider as Pulumi does. */
import assert from "node:assert/strict";
import type { NodeProvider } from "../../../provider";
import type { RawObject } from "../../../provider/model/raw-object";
import type { Simulation } from "./simulation";

/**
 * Returns the inputs for a node on the named host. The inputs list every installed controller, and connect through the
 * simulation's SSH bastion.
 */
export function nodeInputsFor(sim: Simulation, name: string, overrides: RawObject = {}): RawObject {
    const controllers = sim.hosts.filter((host) => host.units.get("k0scontroller") !== undefined);
    return {
        host: sim.getHost(name).address,
        connection: sim.connectionArgs(name),
        cluster: {
            controllers: controllers.map((host) => ({ host: host.address, connection: sim.connectionArgs(host.name) })),
        },
        owner: `organization/project/stack/${name}`,
        ...overrides,
    };
}

/** Runs the provider's `check`, asserts that it reports no failures, and returns the checked inputs. */
export async function checkedInputs(provider: NodeProvider, args: RawObject): Promise<RawObject> {
    const { inputs, failures } = await provider.check({}, args);
    assert.deepEqual(failures, []);
    return inputs;
}

/** Creates a resource as Pulumi does: `check`, then `create`. */
export async function checkAndCreate(provider: NodeProvider, args: RawObject) {
    return provider.create(await checkedInputs(provider, args));
}
