// @shards 3
import type { RawObject } from "../../../provider/model/raw-object";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";
import { failFast } from "../../world/sim/fail-fast";
import { checkAndCreate } from "../../world/sim/node-inputs";
import type { KillPoint, TestCluster } from "../../world/support/test-cluster";
import { replaceNode } from "../../world/support/replacement";
import { describeKilled, type Operation } from "./killing";

const PERMITTED = { onUnreachable: "remove-from-cluster" };
const COMPONENT = "organization/project/stack/mke:index:ControlPlane::controller-";

function program(world: TestCluster, name: string, machine: string): RawObject {
    const connection = { ...world.sim.connectionArgs(name), dialErrorLimit: 0 };
    const controllers = ["c1", "c2"].map((one) => world.sim.getHost(one).address);
    return world.inputs(name, {
        ...PERMITTED,
        connection,
        host: world.sim.getHost(machine).address,
        cluster: { controllers, connection },
    });
}

/** The third child of a control plane, whose key is the name of its machine. */
function child(world: TestCluster, machine: string): RawObject {
    const hosts = ["c1", "c2", machine].map((key) => ({ key, host: world.sim.getHost(key).address }));
    return {
        ...program(world, "c3", machine),
        owner: COMPONENT + machine,
        lifecycle: { component: COMPONENT },
        intent: { hosts: JSON.stringify(hosts), settings: PERMITTED },
    };
}

/** The node dies, and so does w1. The machine `c4` has the node's host name. */
function afterOutage(
    node: string,
    before: (world: TestCluster) => RawObject,
): Pick<Operation, "settled" | "node" | "prepare"> {
    return {
        node,
        settled: ["c2", "c3", "w1"],
        prepare: async (world) => {
            const { sim } = world;
            failFast(sim);
            sim.addHost("c4", { address: sim.getHost("c1").address.replace(/\d+$/, "99"), hostName: node });
            const state = await checkAndCreate(
                createNodeProvider(node === "w1" ? "worker" : "controller", new Run()),
                before(world),
            );
            for (const name of new Set([node, "w1"])) sim.getHost(name).powerOff();
            await sim.runFor(300);
            return state;
        },
    };
}

const OPERATIONS: readonly Operation[] = [
    ...["c3", "w1"].map((node): Operation => ({
        title: `replacing dead ${node} on a new address`,
        ...afterOutage(node, (world) => program(world, node, node)),
        run: (world, old) => replaceNode(old, program(world, node, "c4")),
    })),
    {
        title: "swapping dead c3 in a host list",
        ...afterOutage("c3", (world) => child(world, "c3")),
        run: async (world, { id, outs }) => {
            const provider = createNodeProvider("controller", new Run());
            await checkAndCreate(provider, child(world, "c4"));
            await provider.delete(id, outs);
        },
    },
];

/** Each write up to the first one on the new host. The join and the delete of a dead node are killed in killed.test.ts. */
function beforeJoin(moments: readonly KillPoint[]): KillPoint[] {
    const first = moments.findIndex(({ change }) => change.startsWith("program c4 "));
    return moments.slice(0, first + 1).filter(({ change }) => /^(api-write|etcd-write|program) /.test(change));
}

describeKilled("a successor that is killed as it removes the dead member", OPERATIONS.slice(-1), (moments) =>
    moments.filter(({ change }) => change.startsWith("etcd-write")),
);

describeKilled("a successor that is killed at any write before its join @long", OPERATIONS, beforeJoin);
