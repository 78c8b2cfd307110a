/** A rollout risks no more than it has to. */
import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { differences } from "../../world/engine/convergence";
import { DROP_IN, isRestart, LEGACY_DROP_IN, NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";
import type { Fleet, FleetProgram, RolloutCase } from "../../world/engine/fleet";

const THREE = ["c1", "c2", "c3"];
const REPLACED = ["c1", "c2", "c4"];
const WORKERS = ["w1", "w2", "w3"];
const PERMITTED = { onUnreachable: "remove-from-cluster" } as const;
const SETTING = { k0sConfig: { spec: { api: { extraArgs: { "max-requests-inflight": "500" } } } } };
const FLAG = { pool: { installFlags: ["--debug"] } };

/** The first controller cannot restart before the join, which Pulumi starts after it. So the change takes two runs. */
async function joinThenRestart(fleet: Fleet, change: Partial<FleetProgram>, drift: RegExp): Promise<void> {
    await fleet.wait();
    await fleet.up(change);
    assert.deepEqual([fleet.restarted, fleet.sim.members().length], [["c2"], 3]);
    assert.match(String(fleet.outputsOf("cp-n1")["drift"]), drift);
    await fleet.converge(change);
    assert.deepEqual(fleet.restarted, ["c2", "c1"]);
    fleet.sim.assertInvariants();
}

export const RISK_CASES: readonly RolloutCase[] = [
    {
        title: "joins a dead controller's successor before it upgrades the other two",
        start: { controllers: THREE, all: PERMITTED },
        async play(fleet) {
            fleet.sim.getHost("c3").powerOff();
            const change = { controllers: REPLACED, all: upgradeTo(fleet.sim, NEXT_PATCH) };
            await joinThenRestart(fleet, change, /^upgrade pending/);
            for (const name of REPLACED) assert.equal(runningVersion(fleet.sim.getHost(name)), NEXT_PATCH);
        },
    },
    {
        title: "rebuilds an erased controller before it restarts the other two with a setting @long",
        start: { controllers: THREE, all: PERMITTED },
        async play(fleet) {
            fleet.sim.getHost("c3").replaceWithBlankMachine();
            await fleet.wait();
            await fleet.stack.refresh();
            await joinThenRestart(fleet, { plane: SETTING }, /was deferred/);
            for (const name of THREE)
                assert.match(fleet.sim.getHost(name).files.text("/etc/k0s/k0s.yaml") ?? "", /max-requests-inflight/);
        },
    },
    {
        title: "restarts one worker of a pool without maxUnavailable first, and no other if that fails",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            // The drop-in appears after the check, which would refuse the restart.
            fleet.sim.onEvent((event) => {
                if (isRestart(event)) fleet.sim.getHost(event.host ?? "").files.write(DROP_IN, LEGACY_DROP_IN);
            });
            assert.match(await fleet.tryUp(FLAG), /k0s does not stay up/);
            const [first = "", ...others] = new Set(fleet.restarted);
            assert.deepEqual(others, []);
            assert.match(fleet.log, new RegExp(`update deferred: the rollout stopped at ${first}`));
        },
    },
    {
        title: "restarts each worker of a pool without maxUnavailable only after the last one has recovered",
        start: { controllers: ["c1"], workers: WORKERS },
        async play(fleet) {
            const { sim } = fleet;
            const alreadyDown: number[] = [];
            sim.onEvent((event) => {
                if (isRestart(event))
                    alreadyDown.push(WORKERS.filter((one) => !runningVersion(sim.getHost(one))).length);
            });
            await fleet.converge(FLAG);
            assert.deepEqual(alreadyDown, [0, 0, 0]);
        },
    },
    {
        title: "finishes the permitted removal of a worker that vanishes during its drain",
        start: { controllers: ["c1"], workers: ["w1", "w2"], all: PERMITTED },
        async play(fleet) {
            const { sim } = fleet;
            sim.addPod("w2", { name: "app", terminationSeconds: 60 });
            const isCordoned = () => sim.cluster.store.get(RESOURCES.nodes, "w2")?.spec?.["unschedulable"] === true;
            fleet.once(isCordoned, () => sim.getHost("w2").powerOff());
            await fleet.converge({ workers: ["w1"] });
            assert.deepEqual([sim.getHost("w2").powered, differences(sim, ["c1", "w1"])], [false, []]);
        },
    },
    {
        title: "restarts no worker for the removal of its controller with allowStrandedWorkers",
        start: { controllers: THREE, workers: ["w1"], plane: { allowStrandedWorkers: true } },
        isUnbalanced: true,
        async play(fleet) {
            await fleet.up({ controllers: ["c4", "c2", "c3"] });
            const onWorker = fleet.sim.events.filter(({ host, detail }) => host === "w1" && detail === "service");
            assert.deepEqual([onWorker, fleet.sim.memberNames()], [[], ["c2", "c3", "c4"]]);
        },
    },
];
