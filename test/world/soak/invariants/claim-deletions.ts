/** Checks each PersistentVolumeClaim that the provider deletes against what the user has permitted. */
import type { Scene } from "../../engine/scene";
import type { App, SimEvent } from "../../sim";
import type { Invariant } from "../checker";
import type { Trial } from "../driver";
import { peersOf } from "../workloads/applications";
import type { UserIntent } from "../workloads/intent";

export function claimDeletions(scene: Scene, intent: UserIntent, trial: Trial): Invariant {
    /** The applications whose claim was deleted, until they have all their pods again. */
    const recreating = new Map<App, string>();
    const onEvent = ({ detail }: SimEvent): void => {
        for (const [app, claim] of recreating)
            if (app.serving >= app.replicas && !app.claims.isTerminating(claim)) recreating.delete(app);
        const claim = /^DELETE .*\/persistentvolumeclaims\/(.+)$/.exec(detail)?.[1];
        const app =
            claim === undefined
                ? undefined
                : scene.apps.all.find(({ volumeAffinities }) => volumeAffinities.has(claim));
        if (claim === undefined || app === undefined || app.claims.isTerminating(claim)) return;
        trial.recordTestedCase("a claim is deleted");
        const hostOfDisk = app.claims.disks.get(claim);
        const peers = peersOf(scene.apps, app);
        // A peer counts as long as the API reports it Ready, because the provider can know no more.
        const hasCopy = peers.some(({ pods }) => pods.some((pod) => pod.isHealthy && pod.claimName !== claim));
        const pendingClaim = peers.map((peer) => recreating.get(peer)).find(Boolean);
        const report = (reason: string): void => trial.checker.report(`claim: ${claim} was deleted ${reason}`);
        const fate = intent.fateOf(app);
        if (fate !== "recreate" && fate !== "discard") report("without permission");
        else if (hostOfDisk === undefined || !intent.removes(hostOfDisk)) report("although it is on no departing node");
        else if (fate === "discard") return;
        else if (!hasCopy) report("although no other replica is Ready");
        else if (pendingClaim !== undefined) report(`before the replica of ${pendingClaim} was Ready again`);
        recreating.set(app, claim);
    };
    return { onEvent };
}
