/** Decides whether the provider may refuse a request although nothing is broken. It must complete all others. */
import type { Scene } from "../../engine/scene";
import { workersOf } from "../../engine/scene-program";
import { type App, ZONE } from "../../sim";
import { directoryOf } from "../../sim/apps/contents";
import { zoneOf } from "../edits/requests";
import { claimsOn, peersOf } from "./applications";
import type { UserIntent } from "./intent";
import { isDirectory } from "./rules";

/** A refusal is justified if the request would lose a local volume, or leave a zonal volume's zone without a worker. */
export function mayBeRefused(scene: Scene, intent: UserIntent): boolean {
    const leaving = scene.sim.hosts.map(({ name }) => name).filter((name) => scene.node(name) && intent.removes(name));
    const workers = workersOf(intent.program);
    const losesVolume = (app: App): boolean => {
        if (intent.kind === "rebuild" || !leaving.some((name) => claimsOn(app, name).length > 0)) return false;
        const replicas = peersOf(scene.apps, app).reduce((sum, peer) => sum + peer.replicas, 0);
        const hasRoom = app.options.antiAffinity !== true || replicas <= workers.length;
        const fate = intent.fateOf(app);
        if (fate === "discard") return false;
        return fate === undefined || !hasRoom || (fate === "move" ? !isDirectory(app) : replicas < 2);
    };
    const losesZone = ({ volumeAffinities }: App): boolean =>
        [...volumeAffinities.values()].some(
            ({ [ZONE]: zone }) => zone !== undefined && !workers.map(zoneOf).includes(zone),
        );
    const losesReleasedVolume = ({ options: { name, reclaimPolicy } }: App): boolean =>
        reclaimPolicy === "Retain" &&
        intent.kind !== "rebuild" &&
        leaving.some((host) => scene.sim.getHost(host).files.list(directoryOf(`data-${name}-0`)).length > 0);
    return scene.apps.all.some((app) => losesVolume(app) || losesReleasedVolume(app) || losesZone(app));
}
