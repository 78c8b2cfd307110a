/** Measures how much a controller that drops all packets delays its own replacement and other updates. */
import { closeAll } from "../../../provider/adapters/ssh/pool";
import type { RawObject } from "../../../provider/model/raw-object";
import { startSimulation } from "../sim";
import { checkedInputs, checkAndCreate } from "../sim/node-inputs";
import { controller, newRun } from "../support/provider";
import { replaceNode, type StoredResource } from "../support/replacement";
import { secondsOf, startStopwatch } from "./measure";
import type { Figure } from "./figures";

/** The replacement may take this multiple of a plain join, plus the wait for the dead host below. */
const JOIN_FACTOR = 1.5;
/** How long a run may wait for a host that the cluster reports as dead. */
const DEAD_HOST_WAIT_SECONDS = 30;
/** How much time an unreachable controller may add to each update after the first. */
const UPDATE_MARGIN_SECONDS = 1;

/**
 * The simulation runs in real time, and all timeouts are the defaults. `flapNewNodes: false` keeps new Nodes Ready; by
 * default, each briefly turns NotReady about a minute after it registers.
 */
export async function benchDeadController(): Promise<Figure[]> {
    const sim = await startSimulation({ speed: 1, flapNewNodes: false });
    try {
        for (const index of [1, 2, 3, 4]) sim.addHost(`c${index}`, { address: `10.77.0.${10 + index}` });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
        const connection = sim.connectionArgs("c1");
        const addressOf = (name: string) => sim.getHost(name).address;
        // Returns the arguments of the resource `name`, which runs on `machine`.
        const argsOf = (name: string, { machine = name, thirdController = "c3" } = {}): RawObject => ({
            connection,
            host: addressOf(machine),
            onUnreachable: "remove-from-cluster",
            cluster: { connection, controllers: ["c1", "c2", thirdController].map(addressOf) },
            owner: `organization/project/stack/${name}`,
        });
        // Only the second update of a Pulumi run is timed, because the first may wait for the dead controller.
        const timeSecondUpdate = async ({ id, outs }: StoredResource): Promise<number> => {
            newRun();
            const inputs = await checkedInputs(controller, { ...argsOf("c2"), labels: { zone: "a" } });
            await controller.update(id, outs, inputs);
            return secondsOf(() => controller.update(id, outs, inputs));
        };

        const c2 = await checkAndCreate(controller, argsOf("c2"));
        const readStopwatch = startStopwatch();
        const c3 = await checkAndCreate(controller, argsOf("c3"));
        const joinSeconds = readStopwatch().seconds;
        const healthySeconds = await timeSecondUpdate(c2);

        // Five simulated minutes after the power loss, the cluster reports c3 as dead.
        sim.getHost("c3").powerOff();
        await sim.runFor(300);
        const degradedSeconds = await timeSecondUpdate(c2);
        closeAll();
        const argsOnC4 = argsOf("c3", { machine: "c4", thirdController: "c4" });
        const replacementSeconds = await secondsOf(() => replaceNode(c3, argsOnC4));
        sim.assertInvariants();
        return [
            {
                name: "replace a dead controller",
                measured: `${replacementSeconds.toFixed(1)} s`,
                baseline: `a plain join: ${joinSeconds.toFixed(1)} s`,
                goal: `≤ ${JOIN_FACTOR}× + ${DEAD_HOST_WAIT_SECONDS} s`,
                isMet: replacementSeconds <= JOIN_FACTOR * joinSeconds + DEAD_HOST_WAIT_SECONDS,
            },
            {
                name: "each further update beside a dead controller",
                measured: `${degradedSeconds.toFixed(1)} s`,
                baseline: `all healthy: ${healthySeconds.toFixed(1)} s`,
                goal: `≤ 1× + ${UPDATE_MARGIN_SECONDS} s`,
                isMet: degradedSeconds <= healthySeconds + UPDATE_MARGIN_SECONDS,
            },
        ];
    } finally {
        closeAll();
        await sim.close();
    }
}
