import assert from "node:assert/strict";
import type { RawObject } from "../../../provider/model/raw-object";
import { K0S_VERSION, RESOURCES } from "../../world/sim";
import { DROP_IN, isRestart, LEGACY_DROP_IN, NEXT_PATCH, runningVersion, upgradeTo } from "../../world/support/upgrade";
import type { AdviceCase, Operator } from "./operator";

const OLDEST = "v1.34.3+k0s.0";
const PREVIOUS = "v1.35.2+k0s.0";

/** Adopts every node, then sets the target version in the program. */
async function requestUpgrade(operator: Operator, version: string, inputs: RawObject = {}): Promise<void> {
    const names = [...operator.unmanaged];
    for (const name of names) operator.declare(name, inputs);
    await operator.up();
    for (const name of names) operator.declare(name, upgradeTo(operator.sim, version));
}

function restarted({ sim }: Operator): string[] {
    return sim.events.filter(isRestart).map(({ host = "" }) => host);
}

/** The first controller to restart does not come up. Returns its name. */
async function failFirstController(operator: Operator): Promise<string> {
    const { sim } = operator;
    await requestUpgrade(operator, K0S_VERSION);
    sim.onEvent(({ detail, host = "" }) => {
        if (detail === "swap-binary") sim.getHost(host).files.write(DROP_IN, LEGACY_DROP_IN);
    });
    await operator.expectRefusal();
    sim.onEvent(undefined);
    const failed = operator.quote(/rollout has stopped at (\w+)/);
    assert.deepEqual(restarted(operator), [failed]);
    assert.ok(sim.cluster.etcd.isAvailable);
    return failed;
}

/** Upgrades the controller twice without its worker, then asks the worker to catch up in one step. */
async function leaveWorkerBehind(operator: Operator): Promise<void> {
    const { sim } = operator;
    await operator.adopt("w1", { triggers: ["first"], upgrade: "never" });
    await operator.adopt("c1");
    for (const version of [PREVIOUS, K0S_VERSION]) await operator.adopt("c1", upgradeTo(sim, version));
    operator.declare("w1", upgradeTo(sim, K0S_VERSION));
    await operator.expectRefusal();
}

export const UPGRADE_CASES: readonly AdviceCase[] = [
    {
        topic: "upgrade-refused",
        title: "upgrading a worker one minor version at a time",
        version: OLDEST,
        running: ["w1"],
        async play(operator, sim) {
            await leaveWorkerBehind(operator);
            await operator.adopt("w1", upgradeTo(sim, `v${operator.quote(/upgrade to (\S+) first/)}.2+k0s.0`));
            operator.declare("w1", upgradeTo(sim, K0S_VERSION));
        },
    },
    {
        topic: "upgrade-refused",
        title: "replacing a worker that is two minor versions behind",
        version: OLDEST,
        running: ["w1"],
        async play(operator, sim) {
            await leaveWorkerBehind(operator);
            await operator.adopt("w1", { triggers: ["reinstall"] });
            await operator.wait();
            assert.equal(runningVersion(sim.getHost("w1")), K0S_VERSION);
        },
    },
    {
        topic: "upgrade-refused",
        title: "converting a worker's containerd drop-in",
        version: PREVIOUS,
        running: ["w1"],
        async play(operator, sim) {
            sim.getHost("w1").files.write(DROP_IN, LEGACY_DROP_IN);
            await requestUpgrade(operator, K0S_VERSION);
            await operator.expectRefusal();
            assert.deepEqual(restarted(operator), []);
            const path = operator.quote(/(\/\S+) is in containerd 1 format[^]*into `files` in the same run/);
            sim.getHost("w1").files.remove(path);
            operator.declare("w1", { files: { [path]: { content: "version = 3\n" } } });
        },
    },
    {
        topic: "upgrade-refused",
        title: "a drop-in on a controller whose update has not started",
        version: PREVIOUS,
        running: ["c2", "c3"],
        async play(operator, sim) {
            sim.getHost("c3").files.write(DROP_IN, LEGACY_DROP_IN);
            await operator.adopt("c1", upgradeTo(sim, K0S_VERSION));
            await operator.expectRefusal();
            assert.deepEqual(restarted(operator), []);
            assert.equal(operator.quote(/controller (\S+): \//), sim.getHost("c3").address);
            operator.followRunbook("c3", /./);
        },
    },
    {
        topic: "upgrade-refused",
        title: "changing a drop-in in `files` together with the version",
        version: PREVIOUS,
        async play(operator, sim) {
            operator.declare("c1", upgradeTo(sim, K0S_VERSION));
            const old = { content: LEGACY_DROP_IN };
            await operator.adopt("w1", {
                ...upgradeTo(sim, K0S_VERSION),
                files: { [DROP_IN]: old, "/etc/k0s/containerd.d/obsolete.toml": old },
            });
            await operator.wait();
            assert.equal(runningVersion(sim.getHost("w1")), PREVIOUS);
            await operator.expectRefusal();
            operator.declare("w1", { files: { [DROP_IN]: { content: "version = 3\n" } } });
        },
    },
    {
        topic: "upgrade-refused",
        title: "correcting a source that has the old version",
        async play(operator, sim) {
            await requestUpgrade(operator, NEXT_PATCH);
            operator.declare("c1", { k0s: { ...upgradeTo(sim, K0S_VERSION).k0s, version: NEXT_PATCH } });
            await operator.expectRefusal();
            assert.deepEqual(sim.getHost("c1").files.list("/usr/local/bin"), ["k0s"]);
            operator.declare("c1", upgradeTo(sim, operator.quote(/expected (\S+)/)));
        },
    },
    {
        topic: "upgrade-failed",
        title: "relaxing a disruption budget",
        running: ["w1", "w2"],
        async play(operator, sim) {
            const workers = ["w1", "w2"];
            for (const name of workers) sim.addPod(name, { name, blocked: true });
            await requestUpgrade(operator, NEXT_PATCH, { drain: { enabled: true, timeout: 10 } });
            await operator.expectRefusal();
            assert.deepEqual(restarted(operator), ["c1"]);
            assert.ok(sim.cluster.store.list(RESOURCES.nodes).every(({ spec }) => spec?.["unschedulable"] !== true));
            for (const name of workers)
                sim.cluster.store.update(
                    RESOURCES.pods,
                    name,
                    (pod) => void (pod.metadata.annotations = {}),
                    "default",
                );
        },
    },
    {
        topic: "upgrade-failed",
        title: "fixing a controller that does not start",
        version: PREVIOUS,
        running: ["c2", "c3"],
        async play(operator, sim) {
            sim.getHost(await failFirstController(operator)).files.remove(DROP_IN);
        },
    },
    {
        topic: "upgrade-failed",
        title: "restoring the previous binary and abandoning the upgrade",
        version: PREVIOUS,
        running: ["c2", "c3"],
        async play(operator, sim) {
            const failed = await failFirstController(operator);
            operator.followRunbook(failed, /./);
            for (const name of operator.program.keys()) operator.declare(name, upgradeTo(sim, PREVIOUS));
            await operator.refresh();
            assert.equal(runningVersion(sim.getHost(failed)), PREVIOUS);
        },
    },
    {
        topic: "upgrade-failed",
        title: "replacing a controller that dies while versions differ",
        version: PREVIOUS,
        running: ["c2", "c3"],
        async play(operator, sim) {
            const inputs = { onUnreachable: "remove-from-cluster", ...upgradeTo(sim, K0S_VERSION) };
            await operator.adopt("c1", inputs);
            await operator.adopt("c2", inputs);
            await operator.wait();
            assert.equal(runningVersion(sim.getHost("c1")), K0S_VERSION);
            sim.onEvent((event) => {
                if (isRestart(event)) sim.world.clock.after(0, () => sim.getHost("c2").powerOff());
            });
            await operator.expectRefusal();
            sim.onEvent(undefined);
            sim.getHost("c2").replaceWithBlankMachine();
            sim.getHost("c2").powerOn();
            operator.declare("c3", inputs);
            await operator.refresh();
            await operator.up();
        },
    },
    {
        topic: "upgrade-refused",
        title: "going through the patch release whose etcd can be upgraded",
        version: "v1.33.4+k0s.0",
        async play(operator, sim) {
            await requestUpgrade(operator, OLDEST);
            await operator.expectRefusal();
            await operator.adopt("c1", upgradeTo(sim, operator.quote(/upgrade to (\S+) first/)));
            operator.declare("c1", upgradeTo(sim, OLDEST));
        },
    },
];
