/** What must be true of the simulation, with or without the real engine. */
import assert from "node:assert/strict";
import type { RawObject } from "../../../provider/model/raw-object";
import type { Simulation } from "../../world/sim";
import { runningVersion, upgradeLeftovers } from "../../world/support/upgrade";
import { drainRecordsOf } from "./recording";
import { ADOPTED_MANIFEST, CREATED_MANIFEST, CUSTOM, type StateScenario } from "./scenes";

/** The machines whose nodes were not ready when the state was recorded. */
export function troubledIn({ status }: StateScenario): string[] {
    return Object.entries(status).flatMap(([machine, value]) => (value === "ready" ? [] : [machine]));
}

export const UNLOADED_DRIFT =
    "not repaired by up: k0s may not have loaded spec.workerProfiles[default]; to restart it, change the node's `restartTriggers`";

/** The recorded outputs after a refresh. Releases up to 0.12.0 did not store that starting a stopped k0s disrupts nothing. */
export function afterRefresh(scene: StateScenario, recorded: RawObject, isDropStored = false): RawObject {
    const { stopped, hasUnloadedSetting, droppedWorker } = scene;
    const isStopped = stopped.some((machine) => machine === recorded["nodeName"]);
    const outs = { ...(isStopped && { repairImpact: "none" }), ...inCurrentSchema(recorded) };
    if (isDropStored && droppedWorker !== undefined && recorded["nodeName"] === droppedWorker) {
        const state = `${droppedWorker} awaits its deletion, which \`pulumi up\` completes unless the program keeps the node`;
        return { ...outs, status: "degraded", state, drift: [state], repairImpact: "none" };
    }
    // The last controller to restart has loaded the setting.
    const isUnloaded = hasUnloadedSetting === true && recorded["nodeName"] !== "c3";
    return isUnloaded ? { ...outs, status: "degraded", state: UNLOADED_DRIFT, drift: [UNLOADED_DRIFT] } : outs;
}

/** Spells out all that version 2 may change, so that the comparison proves that the rest of a node's state stays. */
function inCurrentSchema(recorded: RawObject): RawObject {
    if (recorded["schemaVersion"] !== 1) return recorded;
    const { defaults: _, workerSettings, ...others } = recorded;
    const { onFailure: _a, deleteLocalData: _b, recreateClaims: _c, ...drain } = recorded["drain"] as RawObject;
    return {
        ...others,
        drain: drain["protection"] === "standard" ? { ...drain, protection: "strict" } : drain,
        ...(workerSettings !== undefined && { workerSettings: { any: 0, urgent: 0 } }),
        schemaVersion: 2,
    };
}

export function assertRunning(sim: Simulation, scene: StateScenario): void {
    const { status, controllers, upgradesTo, maintenance, application } = scene;
    for (const machine of Object.keys(status)) assert.equal(sim.getHost(machine).units.installed?.active, "active");
    assert.deepEqual(sim.memberNames(), [...controllers]);
    if (upgradesTo !== undefined) {
        assert.deepEqual(new Set(sim.hosts.map(runningVersion)), new Set([upgradesTo]));
        assert.deepEqual(upgradeLeftovers(sim), []);
    }
    if (maintenance !== undefined) {
        const { bootCount: boots, files } = sim.getHost("w1");
        assert.deepEqual([boots, files.exists("/etc/patched")], [1, false], "only the reboot was left to do");
    }
    if (application !== undefined) {
        const applications = sim.cluster.apps.all.map(({ nodes, serving }) => ({ nodes, serving }));
        assert.deepEqual(applications, [{ nodes: ["w1", "w1"], serving: 2 }]);
    }
    assert.deepEqual(drainRecordsOf(sim), {});
    sim.assertInvariants();
}

/** Both manifests hold a Namespace, so only the record of their origins tells them apart. */
export function assertManifestsDropped(sim: Simulation, { controllers }: StateScenario): void {
    const hostsWith = (path: string) => controllers.filter((name) => sim.getHost(name).files.exists(path));
    assert.deepEqual([hostsWith(ADOPTED_MANIFEST), hostsWith(CREATED_MANIFEST)], [controllers, []]);
}

export function assertErased({ hosts }: Simulation): void {
    for (const { name, units, files } of hosts) {
        assert.equal(units.installed, undefined, `${name} still runs k0s`);
        for (const path of ["/etc/pulumi-mke", "/etc/k0s", "/var/lib/k0s", ...Object.keys(CUSTOM.files)])
            assert.ok(!files.exists(path), `${path} is left on ${name}`);
    }
}
