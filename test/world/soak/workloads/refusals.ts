/** Decides whether the provider may refuse a request although nothing is broken. It must complete all others. */
import type { Scene } from "../../engine/scene";
import { workersOf } from "../../engine/scene-program";
import { type App, ZONE } from "../../sim";
import { zoneOf } from "../edits/requests";
import { claimsOn, peersOf } from "./applications";
import type { UserIntent } from "./intent";

/** A refusal is justified if the request would lose a local volume, or leave a zonal volume's zone without a worker. */
export function mayBeRefused(scene: Scene, intent: UserIntent): boolean {
    const leaving = scene.sim.hosts.map(({ name }) => name).filter((name) => scene.node(name) && intent.removes(name));
    if (intent.toleratesLosses && leaving.length === 1 && intent.deleteLocalData !== "recreate") return false;
    const workers = workersOf(intent.program);
    const losesVolume = (app: App): boolean => {
        if (intent.kind === "rebuild" || !leaving.some((name) => claimsOn(app, name).length > 0)) return false;
        const replicas = peersOf(scene.apps, app).reduce((sum, peer) => sum + peer.replicas, 0);
        const canBeRecreated = replicas > 1 && (app.options.antiAffinity !== true || replicas <= workers.length);
        return intent.deleteLocalData === undefined || !canBeRecreated;
    };
    const losesZone = ({ volumeAffinities }: App): boolean =>
        [...volumeAffinities.values()].some(
            ({ [ZONE]: zone }) => zone !== undefined && !workers.map(zoneOf).includes(zone),
        );
    return scene.apps.all.some((app) => losesVolume(app) || losesZone(app));
}
