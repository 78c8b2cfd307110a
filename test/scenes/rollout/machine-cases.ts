/** Machines as a cloud delivers them. */
import assert from "node:assert/strict";
import { RESOURCES, type Simulation } from "../../world/sim";
import { hostEntry, MKE_CONFIGS, SimMke } from "../../world/sim/mke";
import { MKE_CRDS } from "../../world/support/mke-crds";
import type { RolloutCase } from "../../world/engine/fleet";
import { setTaint } from "../../world/engine/harm";

const start = { controllers: ["c1"] };
const DNS_NAME = "w1.ec2.internal";

const nodeNames = ({ cluster }: Simulation): unknown[] =>
    cluster.store
        .list(RESOURCES.nodes)
        .map(({ metadata }) => metadata.name)
        .sort();

export const MACHINE_CASES: readonly RolloutCase[] = [
    {
        title: "waits for cloud-init, warns about its errors, and joins under the name that it sets",
        start,
        async play(fleet) {
            const host = Object.assign(fleet.sim.getHost("w1"), { runsCloudInit: true });
            fleet.sim.world.clock.after(90, () =>
                Object.assign(host, { hostName: DNS_NAME, runsCloudInit: false, hasCloudInitFailed: true }),
            );
            await fleet.up({ workers: ["w1"] });
            assert.match(fleet.log, /cloud-init has reported errors/);
            await fleet.converge({ workers: ["w1"] });
            assert.deepEqual(nodeNames(fleet.sim), ["c1", DNS_NAME]);
        },
    },
    ...[
        ["in beforeAdd", "run-command", DNS_NAME],
        ["after all checks", "write-file", "w1"],
    ].map(([when, event, name]): RolloutCase => ({
        title: `joins and removes a host that is renamed ${when} @long`,
        start,
        async play(fleet) {
            const { sim } = fleet;
            fleet.once(
                ({ detail, host }) => detail === event && host === "w1",
                () => (sim.getHost("w1").hostName = DNS_NAME),
            );
            await fleet.converge({ workers: ["w1"], pool: { hooks: { beforeAdd: ["echo rename"] } } });
            assert.deepEqual([sim.getHost("w1").hostName, nodeNames(sim)], [DNS_NAME, ["c1", name]]);
            await fleet.up();
            assert.deepEqual(nodeNames(sim), ["c1"]);
        },
    })),
    {
        title: "applies what `machine` returns to new nodes, and replaces no existing one",
        start,
        async play(fleet) {
            const triggers = [1];
            await fleet.up({ workers: ["w1"], pool: { machine: () => ({ triggers }) } });
            const pool = {
                machine: (name: string) => ({
                    triggers,
                    nodeName: name,
                    labels: { zone: "a" },
                    annotations: { rack: "7" },
                }),
            };
            assert.deepEqual(await fleet.run({ workers: ["w1"], pool }), []);
            await fleet.converge({ workers: ["w1", "w2"], pool });
            assert.deepEqual(nodeNames(fleet.sim), ["c1", "pool-n2", "w1"]);
            const { labels, annotations } = fleet.sim.cluster.store.get(RESOURCES.nodes, "pool-n2")?.metadata ?? {};
            assert.deepEqual([labels?.["zone"], annotations?.["rack"]], ["a", "7"]);
            await fleet.converge({ workers: ["w3", "w2"], pool });
            assert.deepEqual(nodeNames(fleet.sim), ["c1", "pool-n1", "pool-n2"]);
        },
    },
    {
        title: "does not inherit the Node of an earlier machine at the same address @long",
        start,
        async play(fleet) {
            const { sim } = fleet;
            sim.addJoinedNode("w1", "worker");
            setTaint(sim, "w1", "example.com/terminating", true);
            sim.getHost("w1").replaceWithBlankMachine();
            await fleet.wait();
            await fleet.up({ workers: ["w1"] });
            assert.doesNotMatch(JSON.stringify(sim.cluster.store.get(RESOURCES.nodes, "w1")), /terminating/);
        },
    },
    {
        title: "finds a host in MkeConfig by its private address @long",
        start,
        async play(fleet) {
            const { sim } = fleet;
            const entries = [
                hostEntry(sim.getHost("c1").address),
                { ...hostEntry("198.51.100.21", "worker"), privateAddress: sim.getHost("w1").address },
            ];
            const mke = new SimMke(sim.cluster, entries);
            sim.addJoinedNode("w1", "worker");
            await fleet.up({ workers: ["w1"] });
            assert.deepEqual(mke.hosts, entries);
            await fleet.up();
            assert.deepEqual(mke.hosts, entries.slice(0, 1));
        },
    },
    {
        title: "lists a host in an MkeConfig of another name @long",
        start,
        async play(fleet) {
            const { store } = fleet.sim.cluster;
            for (const crd of MKE_CRDS) store.create(RESOURCES.crds, crd);
            const spec = { version: "v4.1.3", hosts: [hostEntry(fleet.sim.getHost("c1").address)] };
            store.create(MKE_CONFIGS, { metadata: { name: "prod", namespace: "mke" }, spec });
            await fleet.up({ workers: ["w1"] });
            assert.ok(JSON.stringify(store.get(MKE_CONFIGS, "prod", "mke")).includes(fleet.sim.getHost("w1").address));
        },
    },
];
