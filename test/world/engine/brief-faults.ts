/** Faults that heal by themselves after some seconds. */
import assert from "node:assert/strict";
import { type App, RESOURCES } from "../sim";
import type { Scene } from "./scene";

/** As while a CNI plugin restarts: k0s and the kubelet keep running. */
export function makeNotReady({ sim }: Scene, name: string, seconds: number): void {
    const setReady = (status: string): void => {
        const conditions = [{ type: "Ready", status, lastTransitionTime: sim.cluster.now() }];
        sim.world.runAtomically(() =>
            sim.cluster.store.update(RESOURCES.nodes, name, (node) => (node.status = { ...node.status, conditions })),
        );
    };
    setReady("False");
    sim.world.clock.after(seconds, () => setReady("True"));
}

export function restartK0s({ sim }: Scene, name: string, seconds = 5): void {
    sim.getHost(name).stopService();
    sim.world.clock.after(seconds, () => sim.getHost(name).startService());
}

/** The application's pod on this Node fails its readiness probe, and its container keeps running. */
export function makeUnready({ sim, apps }: Scene, app: App, name: string, seconds: number): void {
    const pod = app.pods.find((candidate) => candidate.runsOn(sim.getHost(name)));
    apps.failReadiness(app, pod ?? assert.fail(`no pod runs on ${name}`), seconds);
}

/** Drops the packets for one port of the host. */
export function blockPort({ sim }: Scene, name: string, port: number, seconds: number): void {
    sim.getHost(name).addFirewallRule({ port });
    sim.world.clock.after(seconds, () => sim.getHost(name).clearFirewall());
}
