/** The catalogue of glitches: faults that heal by themselves. */
import { makeNotReady, restartK0s } from "../../engine/brief-faults";
import { runsK0s } from "../../engine/queries";
import type { Scene } from "../../engine/scene";
import type { SimHost } from "../../sim";
import { K0sDaemon } from "../../sim/k0s/daemon";
import type { RequestFailure, SimRequest } from "../../sim/model/requests";

/** The longest glitch that must change no outcome. */
export const BRIEF_SECONDS = 20;

/** Fails only the request at which it strikes. */
interface RequestGlitch {
    readonly failure: RequestFailure;
    readonly types: readonly SimRequest["type"][];
}

/** Begins at any request, and affects one host. */
interface TimedGlitch {
    readonly durations: readonly number[];
    readonly needsController?: true;
    readonly start: (scene: Scene, host: SimHost, seconds: number) => void;
}

export const REQUEST_GLITCHES: Readonly<Record<string, RequestGlitch>> = {
    dropped: { failure: "dropped", types: ["api", "etcd", "ssh", "dial"] },
    lost: { failure: "lost", types: ["api", "etcd", "ssh"] },
    "429": { failure: 429, types: ["api"] },
    "500": { failure: 500, types: ["api"] },
};

export const TIMED_GLITCHES: Readonly<Record<string, TimedGlitch>> = {
    "api-down": {
        durations: [5, 20, 45],
        needsController: true,
        start: (scene, _, seconds) => failApi(scene, seconds),
    },
    "one-api-down": {
        durations: [20, 45, 105],
        needsController: true,
        start: (scene, { name }, seconds) => failApi(scene, seconds, name),
    },
    "etcd-hangs": { durations: [3], needsController: true, start: hangEtcd },
    "ssh-down": { durations: [5, 20, 70], start: refuseSsh },
    reboot: { durations: [20, 70], start: reboot },
    "k0s-stopped": { durations: [5, 12, 105], start: (scene, { name }, seconds) => restartK0s(scene, name, seconds) },
    "no-status": { durations: [20], start: hideStatus },
    "not-ready": { durations: [5, 20, 105], start: (scene, { name }, seconds) => makeNotReady(scene, name, seconds) },
    "pods-unready": { durations: [10], start: makePodsUnready },
};

/** Fails the API server of this controller, or of all. */
function failApi({ sim: { world } }: Scene, seconds: number, name?: string): void {
    const end = world.requests.intercept(({ type, host }) =>
        type === "api" && (name ?? host) === host ? 503 : undefined,
    );
    world.clock.after(seconds, end);
}

function hangEtcd({ sim }: Scene, host: SimHost, seconds: number): void {
    host.hangEtcd();
    sim.world.clock.after(seconds, () => host.hangEtcd(false));
}

function refuseSsh({ sim: { world } }: Scene, host: SimHost, seconds: number): void {
    host.refusesSsh = true;
    world.disconnect(host);
    world.clock.after(seconds, () => (host.refusesSsh = false));
}

/** A host whose k0s was stopped on purpose is spared, because its boot would repair it. */
function reboot({ sim }: Scene, host: SimHost, seconds: number): void {
    if (!host.powered || (host.units.installed !== undefined && !runsK0s(host))) return;
    host.powerOff();
    sim.world.clock.after(seconds, () => host.powerOn());
}

/** k0s runs, but `k0s status` does not respond. */
function hideStatus({ sim }: Scene, { units }: SimHost, seconds: number): void {
    const { daemon } = units;
    if (!(daemon instanceof K0sDaemon) || !daemon.isStatusAvailable) return;
    daemon.isStatusAvailable = false;
    sim.world.clock.after(seconds, () => (daemon.isStatusAvailable = units.daemon === daemon));
}

function makePodsUnready({ apps }: Scene, host: SimHost, seconds: number): void {
    for (const app of apps.all)
        for (const pod of app.pods.filter((candidate) => candidate.runsOn(host))) apps.failReadiness(app, pod, seconds);
}
