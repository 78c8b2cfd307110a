import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { Host } from "../../provider/adapters/host";
import type { Kube } from "../../provider/adapters/kube";
import { Deadline } from "../../provider/basics/deadline";
import { CommandError, TimeoutError } from "../../provider/basics/errors";
import type { HostOperation } from "../../provider/stages/operation";
import { reconfigureNode } from "../../provider/pipelines/reconfigure-node";
import type { ReconfigurePlan } from "../../provider/stages/service/plan-reconfigure";
import { cluster, controllerHost, node, stopped, workerHost } from "../decide/build";
import { callsStartingWith } from "../world/support/fake-calls";
import { fakeTargetServers, type OperationFixture, buildOperation, stagesOf } from "../world/support/fake-operation";
import { freePort } from "../world/support/server-process";
import { useFakeClock } from "../world/support/fake-clock";

const UNIT = "/etc/systemd/system/k0scontroller.service";
const plan: ReconfigurePlan = {
    unit: { path: UNIT, content: "new" },
    config: undefined,
    environment: false,
    mkeHostChange: undefined,
    restart: true,
    rollbackFiles: [{ path: UNIT, content: "old" }],
    settings: [],
    notes: [],
    changes: [],
    warnings: [],
};

describe("a restart of a controller with other settings", () => {
    useFakeClock();

    const argv = process.argv;
    afterEach(() => void (process.argv = argv));

    it("whose engine is killed meanwhile is still put back where k0s does not come up", async () => {
        const port = await freePort();
        const dead = ["node", "/x/cmd/dynamic-provider/index.js", `127.0.0.1:${port}`];
        const healthy = controllerHost("c3");
        const world: OperationFixture = buildOperation({
            cluster: cluster({}, ["c1", "c3"]),
            hostFacts: healthy,
            target: {
                service: async (action) => {
                    if (action === "restart") process.argv = dead;
                },
                probe: async () => (world.files.get(UNIT) === "new" ? stopped(healthy) : healthy),
                serviceState: async () => ({ active: "failed", sub: "failed", restarts: 3 }),
            },
        });
        world.files.set(UNIT, "old");
        await assert.rejects(reconfigureNode(world.operation, plan, { stopped: false }), CommandError);
        assert.deepEqual(stagesOf(world).slice(-4), [
            "restarting k0s",
            "waiting for k0s",
            "restoring the old settings",
            "waiting for k0s",
        ]);
        assert.equal(world.files.get(UNIT), "old");
        assert.equal(callsStartingWith(world.calls, "c3 service restart").length, 2);
    });

    it("is put back where the restart itself did not end, but not while k0s answers and another member is not healthy", async () => {
        const cases: readonly [members: readonly string[], sick: boolean, restarts: number, told: RegExp][] = [
            [["c1", "c2", "c3"], false, 2, /did not end\nIts old settings were restored, and k0s runs with them\.$/],
            [
                ["c1", "c2", "c3"],
                true,
                1,
                /did not end\nIt keeps its new settings: k0s is responding, .* other etcd members/,
            ],
            [
                ["c1", "c3"],
                true,
                2,
                /did not end\nIts old settings were restored, but k0s does not come up with them either: waiting for k0s on/,
            ],
        ];
        for (const [members, sick, restarts, told] of cases) {
            let isSick = false;
            const world: OperationFixture = buildOperation({
                cluster: cluster({}, members),
                hostFacts: controllerHost("c3"),
                others: { isReady: async () => !isSick },
                target: {
                    service: async (action) => {
                        if (action !== "restart" || isSick) return;
                        isSick = sick;
                        if (callsStartingWith(world.calls, "c3 service restart").length === 1) throw stuck;
                    },
                },
            });
            world.files.set(UNIT, "old");
            await assert.rejects(reconfigureNode(quick(world), plan, { stopped: false }), told);
            assert.equal(
                callsStartingWith(world.calls, "c3 service restart").length,
                restarts,
                `${members.join()}, ${sick}`,
            );
        }
    });
});

describe("a restart of a worker with other settings", () => {
    useFakeClock();

    const unit = "/etc/systemd/system/k0sworker.service";
    const workerPlan = {
        ...plan,
        unit: { path: unit, content: "new" },
        rollbackFiles: [{ path: unit, content: "old" }],
    };
    const worker = (target: (isNew: () => boolean) => Partial<Host>): OperationFixture => {
        const isNew = (): boolean => world.files.get(unit) === "new";
        const world: OperationFixture = buildOperation({
            name: "w1",
            hostFacts: workerHost("w1"),
            cluster: cluster({ nodes: [node("w1")] }),
            target: target(isNew),
            kube: {
                lease: renewedWhile(
                    async () => (await world.operation.target.listeners(Deadline.afterSeconds(1))).length > 0,
                ),
            },
        });
        world.files.set(unit, "old");
        return world;
    };
    const failure = (world: OperationFixture): Promise<string> =>
        reconfigureNode(quick(world), workerPlan, { stopped: false }).then(
            () => "",
            (error: unknown) => String(error),
        );
    const rollbackFiles = /Its old settings were restored, and k0s runs with them\.$/;

    it("is put back where k0s does not come up, and where its kubelet does not", async () => {
        const silent = worker((isNew) => ({
            probe: async () => (isNew() ? stopped(workerHost("w1")) : workerHost("w1")),
            serviceState: async () => ({ active: "failed", sub: "failed", restarts: 3 }),
        }));
        assert.match(await failure(silent), /k0s does not stay up/);
        const deaf = worker((isNew) => ({ listeners: async () => (isNew() ? [] : [{ port: 10250, inode: "1" }]) }));
        const said = await failure(deaf);
        assert.match(said, /nothing listens on port 10250/);
        assert.match(said, rollbackFiles);
        for (const world of [silent, deaf]) {
            assert.equal(world.files.get(unit), "old");
            assert.equal(callsStartingWith(world.calls, "w1 service restart").length, 2);
            assert.deepEqual(stagesOf(world).slice(-3), [
                "restoring the old settings",
                "waiting for k0s",
                "waiting for kubelet",
            ]);
        }
    });

    it("is told to be without either, where that does not come up", async () => {
        const world = worker(() => ({ listeners: async () => [] }));
        assert.match(
            await failure(world),
            /restored, but k0s does not come up with them either: waiting for kubelet on/,
        );
        assert.equal(world.files.get(unit), "old");
    });

    it("does not roll back after losing the lock", async () => {
        const world: OperationFixture = worker(() => ({
            listeners: async () => {
                world.loseLock();
                return [];
            },
        }));
        assert.match(await failure(world), /could not be restored: holding the lock/);
        assert.equal(world.files.get(unit), "new");
    });
});

describe("a settings change that breaks the kubelet of a Ready Node", () => {
    useFakeClock();

    for (const name of ["w1", "c3"]) {
        const broken = (fault: "silent" | "NotReady", ready = true): OperationFixture => {
            const isNew = (): boolean => world.files.get(UNIT) === "new";
            const world: OperationFixture = buildOperation({
                name,
                hostFacts: name === "w1" ? workerHost(name) : controllerHost(name),
                cluster: cluster({ nodes: [node("c1"), node("c2"), node(name, { ready })] }),
                kube: {
                    lease: renewedWhile(async () => fault !== "silent" || !isNew()),
                    node: async () => node(name, { ready: fault !== "NotReady" || !isNew() }),
                },
            });
            world.files.set(UNIT, "old");
            fakeTargetServers(world);
            return world;
        };

        it(`rolls ${name} back if the kubelet listens but does not renew its Lease`, async () => {
            const world = broken("silent");
            const message = /not renewing the Lease[^]*restored, and k0s runs with them/;
            await assert.rejects(reconfigureNode(quick(world), plan, { stopped: false }), message);
            assert.equal(world.files.get(UNIT), "old");
        });

        it(`rolls ${name} back if its Node stays NotReady, unless it was NotReady before`, async () => {
            for (const ready of [true, false]) {
                const world = broken("NotReady", ready);
                await assert.rejects(reconfigureNode(quick(world), plan, { stopped: false }), /is NotReady/);
                assert.equal(world.files.get(UNIT), ready ? "old" : "new");
            }
        });
    }
});

function renewedWhile(isAlive: () => Promise<boolean>): Kube["lease"] {
    const { lease } = buildOperation().operation.heldLock;
    let renewals = 0;
    return async (namespace) => {
        if (namespace !== "kube-node-lease") return lease;
        if (await isAlive()) renewals += 1;
        return { ...lease, renewTime: new Date(renewals * 10_000).toISOString() };
    };
}

const stuck = new TimeoutError({ stage: "restarting k0s", what: "it did not end" });

/** Waits that cannot succeed end soon. */
function quick({ operation }: OperationFixture): HostOperation {
    const { inputs } = operation;
    return { ...operation, inputs: { ...inputs, timeouts: { ...inputs.timeouts, api: 0.2, ready: 0.2 } } };
}
