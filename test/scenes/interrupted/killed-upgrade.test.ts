import assert from "node:assert/strict";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";
import { NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";
import type { TestCluster } from "../../world/support/test-cluster";
import { describeKilled, type Operation, type State } from "./killing";
import { everywhere } from "./spread";

/** In a process of its own, as after a kill. */
async function upgrade(world: TestCluster, node: string, { id, outs }: State): Promise<void> {
    const provider = createNodeProvider(node.startsWith("w") ? "worker" : "controller", new Run());
    await provider.update(id, outs, await world.checkedInputs(node, upgradeTo(world.sim, NEXT_PATCH)));
    assert.equal(runningVersion(world.sim.getHost(node)), NEXT_PATCH);
}

/** A lone controller has no quorum while it restarts. */
const ALONE = /no quorum at|not a pulumi-mke program/;

function upgrading(title: string, node: string, settled: readonly string[]): Operation {
    return {
        ...{ title: `upgrading ${title}`, node, settled },
        ...(!settled.includes("c2") && { except: ALONE }),
        prepare: async (world) => {
            if (node === "w1") await upgrade(world, "c1", await world.create("c1"));
            return world.create(node);
        },
        run: (world, state) => upgrade(world, node, state),
    };
}

const LEADER = upgrading("the etcd leader", "c1", ["c2", "c3"]);

const JOINING: Operation = {
    ...{ title: "a controller that joins at the new version", node: "c3", settled: ["c2"] },
    run: async (world) => {
        const { outs } = await world.create("c3", upgradeTo(world.sim, NEXT_PATCH));
        assert.deepEqual([outs["k0sVersion"], upgradeLeftovers(world.sim)], [NEXT_PATCH, ["pulumi-mke/upgrade"]]);
    },
};

describeKilled("an upgrade that is killed at the swap or the restart and run again", [LEADER], (moments) =>
    moments.filter(({ change }) => /swap-binary|service restart/.test(change)),
);

describeKilled(
    "an upgrade that is killed at any of its changes and run again @long",
    [LEADER, upgrading("a lone controller", "c1", []), upgrading("a worker", "w1", ["w1"]), JOINING],
    everywhere,
);
