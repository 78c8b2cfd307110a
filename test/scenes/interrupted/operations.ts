import { TestCluster } from "../../world/support/test-cluster";
import { adding, type Operation, rebuilding, reinstalling, removing } from "./killing";

export const ON_MACHINES_THAT_LIVE: readonly Operation[] = [
    adding("w1", []),
    adding("c2", []),
    removing("w1", ["w1"]),
    removing("c3", ["c2", "c3"]),
    reinstalling("w1", ["w1"]),
    reinstalling("c3", ["c2", "c3"]),
    {
        title: "removing the last controller",
        settled: [],
        node: "c1",
        prepare: async (world) => world.create("c1", { onLastController: "reset" }),
        run: (_world, state) => TestCluster.remove("c1", state),
        except: /quorum|ghost|no member|not a pulumi-mke program/,
    },
];

export const ON_LOST_MACHINES: readonly Operation[] = [
    {
        title: "removing c3, whose machine is dead,",
        settled: ["c2", "c3"],
        node: "c3",
        prepare: async (world) => {
            const { id, outs } = await world.create("c3", { onUnreachable: "remove-from-cluster" });
            world.sim.getHost("c3").powerOff();
            await world.settle();
            // In vain from now on; for a login on a busy machine it would be short.
            return { id, outs: { ...outs, timeouts: { ...(outs["timeouts"] as object), connect: 5 } } };
        },
        run: (_world, state) => TestCluster.remove("c3", state),
        except: /no member|not a pulumi-mke program/,
    },
    rebuilding("c3", ["c2", "c3"]),
    rebuilding("w1", ["w1"]),
];
