/** A new node must do the work of the one that it replaces (safety.md 31). */
import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { differences } from "../../world/engine/convergence";
import type { RolloutCase } from "../../world/engine/fleet";
import { addSystemPods, type Damage, DAMAGES, setTaint } from "../../world/engine/harm";

const start = { controllers: ["c1"], workers: ["w1"], all: { timeouts: { ready: 60 } } };

const FAULTS: Readonly<Record<string, Damage>> = {
    "no cloud controller initializes": {
        error: /has the taint .*uninitialized/,
        set: ({ name }, isBroken, sim) =>
            setTaint(sim, name, "node.cloudprovider.kubernetes.io/uninitialized", isBroken),
    },
    "no traffic reaches": DAMAGES["no traffic arrives"],
    "lacks Calico": DAMAGES["a DaemonSet in another namespace fails"],
};

export const SUCCESSOR_CASES: readonly RolloutCase[] = [
    ...Object.entries(FAULTS).flatMap(([what, damage]) =>
        Object.entries({ "its successor": { workers: ["w2"] }, "a new pool": { workers: [], others: ["w2"] } }).map(
            ([successor, program]): RolloutCase => ({
                title: `keeps a healthy worker beside ${successor} that ${what}, until that is fixed @long`,
                start,
                async play(fleet) {
                    const { sim } = fleet;
                    addSystemPods(sim);
                    fleet.once(
                        ({ detail: event }) => event === "w2 Ready",
                        () => damage.set(sim.getHost("w2"), true, sim),
                    );
                    const errors = await fleet.tryUp(program);
                    assert.match(errors, damage.error);
                    const isCutOff = what === "no traffic reaches";
                    assert.equal(/cut off.*\n.*source\/destination check/.test(errors), isCutOff);
                    assert.match(await fleet.tryUp(program), damage.error);
                    const cordoned = isCutOff ? ["Node w2 is NotReady or cordoned"] : [];
                    assert.deepEqual(differences(sim, ["c1", "w1", "w2"]), cordoned);
                    damage.set(sim.getHost("w2"), false, sim);
                    await fleet.converge(program);
                    assert.deepEqual(differences(sim, ["c1", "w2"]), []);
                },
            }),
        ),
    ),
    {
        title: "replaces a worker by one that has the same fault @long",
        start,
        async play(fleet) {
            addSystemPods(fleet.sim);
            for (const name of ["w1", "w2"]) fleet.sim.getHost(name).dropsPodTraffic = "inbound";
            await fleet.converge({ workers: ["w2"] });
        },
    },
    {
        title: "removes a worker whose successor has joined, although another pool lacks a machine @long",
        start,
        async play(fleet) {
            await fleet.up({ workers: ["w2"], others: ["w3"] }, { targets: ["pool-n1"] });
            assert.equal(fleet.sim.cluster.store.get(RESOURCES.nodes, "w1"), undefined);
        },
    },
    {
        title: "fails the rebuild of a worker that cannot start pods, in every retry @long",
        start,
        async play(fleet) {
            addSystemPods(fleet.sim);
            Object.assign(fleet.sim.getHost("w1"), { cniError: "no such module" }).replaceWithBlankMachine({
                keepsHostKey: true,
            });
            await fleet.wait();
            await fleet.stack.refresh();
            for (const run of ["first", "second"]) assert.match(await fleet.tryUp(), /gets no address/, run);
        },
    },
];
