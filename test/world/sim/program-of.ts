import assert from "node:assert/strict";
import type { NodeProvider } from "../../../provider";
import type { RawObject } from "../../../provider/model/raw-object";
import type { Simulation } from "./simulation";

/** What a program says of that host: the controllers that run now, all reached through the bastion. */
export function programOf(sim: Simulation, name: string, more: RawObject = {}): RawObject {
    const controllers = sim.hosts.filter((host) => host.units.get("k0scontroller") !== undefined);
    return {
        host: sim.find(name).address,
        connection: sim.connectionArgs(name),
        cluster: {
            controllers: controllers.map((host) => ({ host: host.address, connection: sim.connectionArgs(host.name) })),
        },
        owner: `organization/project/stack/${name}`,
        ...more,
    };
}

/** The inputs as `check` answers them; it finds nothing wrong with them. */
export async function checked(kind: NodeProvider, program: RawObject): Promise<RawObject> {
    const { inputs, failures } = await kind.check({}, program);
    assert.deepEqual(failures, []);
    return inputs;
}

/** A resource of that program, as Pulumi makes it. */
export async function created(kind: NodeProvider, program: RawObject): Promise<{ id: string; outs: RawObject }> {
    return kind.create(await checked(kind, program));
}
