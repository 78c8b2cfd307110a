/** Faults that heal by themselves after some seconds. */
import assert from "node:assert/strict";
import { type App, RESOURCES } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { readyCondition } from "../sim/k0s/objects";
import { serviceActionOf } from "./events";
import { runsK0s } from "./queries";
import type { Scene } from "./scene";

/** As while a CNI plugin restarts: the kubelet keeps running. */
export function makeNotReady(scene: Scene, name: string, seconds: number): void {
    const { cluster, world } = scene.sim;
    if (!isReady(scene.node(name)?.status)) return;
    const report = (isNowReady: boolean): void => {
        if (cluster.kubelets.get(name)?.running !== true) return;
        const conditions = [readyCondition(isNowReady, cluster.now())];
        world.runAtomically(() =>
            cluster.store.update(RESOURCES.nodes, name, (node) => (node.status = { ...node.status, conditions })),
        );
    };
    report(false);
    world.clock.after(seconds, () => report(true));
}

/** As in a package upgrade. k0s stays stopped if the provider has stopped it meanwhile. */
export function restartK0s(scene: Scene, name: string, seconds = 5): void {
    const host = scene.sim.getHost(name);
    if (!runsK0s(host)) return;
    host.stopService();
    let isWanted = true;
    scene.once(
        (event) => event.host === name && serviceActionOf(event) === "stop",
        () => (isWanted = false),
    );
    scene.sim.world.clock.after(seconds, () => {
        if (isWanted) host.startService();
    });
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
