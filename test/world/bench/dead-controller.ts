import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { startSimulation } from "../sim";
import { checked, created } from "../sim/program-of";
import { controller, newRun } from "../support/provider";
import { replaceNode, type Stored } from "../support/replacement";
import type { Figure } from "./table";

const JOIN_FACTOR = 1.5;
/** Seconds that a run may wait for a host that the cluster reports dead. */
const DEAD_WAIT = 30;
/** Seconds that a silent controller may add to each update after the first. */
const UPDATE_MARGIN = 1;

/** Replaces a controller that drops all packets. The simulation runs in real time, and all timeouts are the defaults. */
export async function replaceDeadController(): Promise<Figure[]> {
    const sim = await startSimulation({ speed: 1, wobble: false });
    try {
        for (const index of [1, 2, 3, 4]) sim.host(`c${index}`, { address: `10.77.0.${10 + index}` });
        sim.bootstrapController("c1");
        sim.addSettled("c2", "controller+worker");
        const connection = sim.connectionArgs("c1");
        const program = (name: string, machine = name, third = "c3"): RawObject => ({
            ...{ connection, host: sim.find(machine).address, onUnreachable: "remove-from-cluster" },
            cluster: { connection, controllers: ["c1", "c2", third].map((one) => sim.find(one).address) },
            owner: `organization/project/stack/${name}`,
        });
        const secondUpdate = async ({ id, outs }: Stored): Promise<number> => {
            newRun();
            const inputs = await checked(controller, { ...program("c2"), labels: { zone: "a" } });
            await controller.update(id, outs, inputs);
            return (await timed(() => controller.update(id, outs, inputs))).seconds;
        };
        const c2 = await created(controller, program("c2"));
        const { seconds: join, result: c3 } = await timed(() => created(controller, program("c3")));
        const healthy = await secondUpdate(c2);
        sim.find("c3").powerOff();
        await sim.pass(300);
        const degraded = await secondUpdate(c2);
        closeAll();
        const { seconds: replacement } = await timed(() => replaceNode(c3, program("c3", "c4", "c4")));
        sim.assertInvariants();
        return [
            {
                what: "replace a dead controller",
                measured: `${replacement.toFixed(1)} s`,
                reference: `a plain join: ${join.toFixed(1)} s`,
                goal: `≤ ${JOIN_FACTOR}× + ${DEAD_WAIT} s`,
                met: replacement <= JOIN_FACTOR * join + DEAD_WAIT,
            },
            {
                what: "each further update beside a dead controller",
                measured: `${degraded.toFixed(1)} s`,
                reference: `all healthy: ${healthy.toFixed(1)} s`,
                goal: `≤ 1× + ${UPDATE_MARGIN} s`,
                met: degraded <= healthy + UPDATE_MARGIN,
            },
        ];
    } finally {
        closeAll();
        await sim.close();
    }
}

async function timed<T>(action: () => Promise<T>): Promise<{ readonly seconds: number; readonly result: T }> {
    const start = performance.now();
    const result = await action();
    return { seconds: (performance.now() - start) / 1000, result };
}
