/** Measures how much a controller that drops all packets delays its own replacement and other updates. */
import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { startSimulation } from "../sim";
import { checked, created } from "../sim/program-of";
import { controller, newRun } from "../support/provider";
import { replaceNode, type Stored } from "../support/replacement";
import { secondsOf, startStopwatch } from "./measure";
import type { Figure } from "./table";

/** The replacement may take this multiple of a plain join, plus `DEAD_HOST_WAIT_SECONDS`. */
const JOIN_FACTOR = 1.5;
/** How long a run may wait for a host that the cluster reports as dead. */
const DEAD_HOST_WAIT_SECONDS = 30;
/** How much time an unreachable controller may add to each update after the first. */
const UPDATE_MARGIN_SECONDS = 1;

/** The simulation runs in real time, and all timeouts are the defaults. */
export async function benchDeadController(): Promise<Figure[]> {
    const sim = await startSimulation({ speed: 1, wobble: false });
    try {
        for (const index of [1, 2, 3, 4]) sim.host(`c${index}`, { address: `10.77.0.${10 + index}` });
        sim.bootstrapController("c1");
        sim.addSettled("c2", "controller+worker");
        const connection = sim.connectionArgs("c1");
        // Returns the arguments of the resource `name`, which runs on `machine`.
        const argsOf = (name: string, machine = name, thirdController = "c3"): RawObject => ({
            connection,
            host: sim.find(machine).address,
            onUnreachable: "remove-from-cluster",
            cluster: { connection, controllers: ["c1", "c2", thirdController].map((host) => sim.find(host).address) },
            owner: `organization/project/stack/${name}`,
        });
        const timeSecondUpdate = async ({ id, outs }: Stored): Promise<number> => {
            newRun();
            const inputs = await checked(controller, { ...argsOf("c2"), labels: { zone: "a" } });
            await controller.update(id, outs, inputs);
            return secondsOf(() => controller.update(id, outs, inputs));
        };
        const c2 = await created(controller, argsOf("c2"));
        const readStopwatch = startStopwatch();
        const c3 = await created(controller, argsOf("c3"));
        const join = readStopwatch().seconds;
        const healthy = await timeSecondUpdate(c2);
        sim.find("c3").powerOff();
        await sim.pass(300);
        const degraded = await timeSecondUpdate(c2);
        closeAll();
        const replacement = await secondsOf(() => replaceNode(c3, argsOf("c3", "c4", "c4")));
        sim.assertInvariants();
        return [
            {
                what: "replace a dead controller",
                measured: `${replacement.toFixed(1)} s`,
                reference: `a plain join: ${join.toFixed(1)} s`,
                goal: `≤ ${JOIN_FACTOR}× + ${DEAD_HOST_WAIT_SECONDS} s`,
                met: replacement <= JOIN_FACTOR * join + DEAD_HOST_WAIT_SECONDS,
            },
            {
                what: "each further update beside a dead controller",
                measured: `${degraded.toFixed(1)} s`,
                reference: `all healthy: ${healthy.toFixed(1)} s`,
                goal: `≤ 1× + ${UPDATE_MARGIN_SECONDS} s`,
                met: degraded <= healthy + UPDATE_MARGIN_SECONDS,
            },
        ];
    } finally {
        closeAll();
        await sim.close();
    }
}
