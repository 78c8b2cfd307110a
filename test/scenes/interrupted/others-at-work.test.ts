// @shards 2
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RefusedError } from "../../../provider/basics/errors";
import type { RawObject } from "../../../provider/model/raw-object";
import { RESOURCES, type SimEvent } from "../../world/sim";
import { useShortLockRelease, TestCluster } from "../../world/support/test-cluster";
import { READ_ONLY_SCRIPTS } from "../../world/support/read-only-scripts";
import { MKE_CRDS } from "../../world/support/mke-crds";

/** safety.md 22: an upgrade by autopilot and k0sctl come first, whatever is asked for. */
describe("while somebody else works on a cluster", function () {
    this.timeout("10m");
    useShortLockRelease();
    const quick = (name: string): RawObject => ({
        timeouts: { ready: 2 },
        ...(name.startsWith("w") ? {} : { backup: { skip: true } }),
    });
    let world: TestCluster;

    afterEach(() => world.close());

    type Begun = () => Promise<unknown>;

    /** Each way of changing the host of a node in state, and what had happened to it. */
    const WAYS: Readonly<Record<string, (name: string) => Promise<Begun>>> = {
        "a create that would adopt": async (name) => () => world.create(name, quick(name)),
        "a repair": async (name) => {
            const made = await world.create(name, quick(name));
            world.sim.getHost(name).stopService();
            await world.settle();
            const outs = await world.refresh(name, made);
            return () => world.update(name, made.id, outs, quick(name));
        },
        "other flags": async (name) => {
            const { id, outs } = await world.create(name, quick(name));
            return () => world.update(name, id, outs, { ...quick(name), installFlags: ["--debug"] });
        },
        "other labels": async (name) => {
            const { id, outs } = await world.create(name, quick(name));
            return () => world.update(name, id, outs, { ...quick(name), labels: { a: "b" } });
        },
        "the rest of an interrupted join": async (name) => {
            const { id, outs } = await world.create(name, quick(name));
            return () => world.update(name, id, { ...outs, status: "joining" }, quick(name));
        },
        "a rebuild": async (name) => {
            const made = await world.create(name, quick(name));
            world.sim.world.runAtomically(() =>
                world.sim.getHost(name).replaceWithBlankMachine({ keepsHostKey: true }),
            );
            await world.settle();
            const outs = await world.refresh(name, made);
            assert.match(String(outs["state"]), /^rebuild/);
            return () => world.update(name, made.id, outs, quick(name));
        },
        "a removal": async (name) => {
            const { id, outs } = await world.create(name, quick(name));
            return () => TestCluster.remove(name, { id, outs });
        },
    };

    const OF_WORKERS = ["a repair", "a rebuild", "a removal"];
    /** What a controller shows is not shown twice by each `test:integration`. */
    const tagOf = (name: string): string => (name === "w1" ? " @long" : "");

    const changes = (): SimEvent[] =>
        world.sim.events.filter(
            ({ kind, detail }) =>
                (["api-write", "etcd-write", "stream"].includes(kind) && !detail.includes("/leases")) ||
                (kind === "program" && !READ_ONLY_SCRIPTS.has(detail)),
        );

    async function refusedWithout(begin: Begun, topic: string, what: RegExp): Promise<void> {
        const before = changes();
        await assert.rejects(begin(), (error) => {
            assert.ok(error instanceof RefusedError, String(error));
            assert.equal(error.topic, topic);
            assert.match(error.message, what);
            return true;
        });
        assert.deepEqual(changes(), before);
    }

    function beginPlan(): void {
        const { store } = world.sim.cluster;
        const [definition] = MKE_CRDS.filter(({ spec }) => spec.names.plural === "plans");
        world.sim.world.runAtomically(() => {
            store.create(RESOURCES.crds, definition as never);
            store.create(PLANS, { metadata: { name: "autopilot" }, spec: {}, status: { state: "SchedulableWait" } });
        });
    }

    for (const name of ["c3", "w1"]) {
        for (const [way, prepare] of Object.entries(WAYS)) {
            if (name === "w1" && !OF_WORKERS.includes(way)) continue;

            it(`${way} of ${name} changes nothing beside an unfinished plan, and the error tells how to end that${tagOf(name)}`, async () => {
                world = await TestCluster.start(["c2", "c3", "w1"]);
                const begin = await prepare(name);
                beginPlan();
                await refusedWithout(
                    begin,
                    "version-mismatch",
                    /plan autopilot is unfinished.*\n[^]*k0s kubectl delete plan autopilot/,
                );
                world.sim.world.runAtomically(() => world.sim.cluster.store.delete(PLANS, "autopilot"));
                await begin();
            });

            it(`${way} of ${name} changes nothing beside k0sctl, and goes on after it${tagOf(name)}`, async () => {
                world = await TestCluster.start(["c2", "c3", "w1"]);
                const begin = await prepare(name);
                const { files } = world.sim.getHost(name);
                files.write("/run/lock/k0sctl", "3 admin@laptop:4711");
                await refusedWithout(
                    begin,
                    "lock-held",
                    /k0sctl is running against this host \(admin@laptop:4711\)[^]*or stop it/,
                );
                files.remove("/run/lock/k0sctl");
                await begin();
            });
        }
    }
});

const PLANS = {
    group: "autopilot.k0sproject.io",
    version: "v1beta2",
    plural: "plans",
    kind: "Plan",
    namespaced: false,
};
