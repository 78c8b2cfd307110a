// @shards 5
import assert from "node:assert/strict";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";
import { NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";
import type { TestCluster } from "../../world/support/test-cluster";
import { describeKilled, type Operation, type State } from "./killing";
import { everywhere } from "./spread";

/** In a process of its own, as after a kill. */
async function upgrade(world: TestCluster, node: string, { id, outs }: State, more = {}): Promise<void> {
    const provider = createNodeProvider(node.startsWith("w") ? "worker" : "controller", new Run());
    await provider.update(id, outs, await world.checkedInputs(node, { ...upgradeTo(world.sim, NEXT_PATCH), ...more }));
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

const IMAGES = "/var/lib/k0s/images";
const bundle = (content: string) => ({ files: { [`${IMAGES}/bundle.tar`]: { content } } });

const WITH_BUNDLE: Operation = {
    ...{ title: "upgrading a worker and its image bundle", node: "w1", settled: ["w1"], except: ALONE },
    prepare: async (world) => {
        await upgrade(world, "c1", await world.create("c1"));
        const { id, outs } = await world.create("w1");
        return { id, outs: await world.update("w1", id, outs, bundle("old")) };
    },
    run: async (world, state) => {
        await upgrade(world, "w1", state, bundle("new"));
        const { files } = world.sim.getHost("w1");
        assert.deepEqual([files.list(IMAGES), files.text(`${IMAGES}/bundle.tar`)], [["bundle.tar"], "new"]);
    },
};

describeKilled("an upgrade that is killed while it moves its image bundles and run again", [WITH_BUNDLE], (moments) =>
    moments.filter(({ change }) => /move-file/.test(change)),
);

describeKilled("an upgrade that is killed at the swap or the restart and run again", [LEADER], (moments) =>
    moments.filter(({ change }) => /swap-binary|service restart/.test(change)),
);

describeKilled(
    "an upgrade that is killed at any of its changes and run again @long",
    [LEADER, upgrading("a lone controller", "c1", []), upgrading("a worker", "w1", ["w1"]), JOINING, WITH_BUNDLE],
    everywhere,
);
