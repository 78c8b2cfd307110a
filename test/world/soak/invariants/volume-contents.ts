/**
 * Checks that each local volume's last written content exists, and is the one in use. claim-deletions.ts and losses.ts
 * check that a claim or its node goes only with permission.
 */
import type { Scene } from "../../engine/scene";
import type { Invariant } from "../checker";
import type { Trial } from "../driver";
import type { LossInvariants } from "./losses";

export function volumeContents({ apps, sim }: Scene, losses: LossInvariants, trial: Trial): Invariant {
    const check = (): void => {
        for (const { claims } of apps.all.filter((app) => !losses.harmed.has(app))) {
            for (const read of claims.contents.staleReads.splice(0))
                trial.checker.report(`content: a pod used a stale or empty ${read}`);
            for (const [claim, node] of claims.disks)
                trial.checker.require(
                    claims.contents.isCurrentOn(sim.getHost(node), claim),
                    `content: ${claim} points at ${node}, which lacks its data`,
                );
        }
    };
    return {
        onEvent({ detail }) {
            if (detail === "POST /api/v1/persistentvolumes") trial.recordTestedCase("a volume is switched");
        },
        afterCommand: check,
        afterSettling() {
            check();
            for (const { claims } of apps.all)
                for (const claim of claims.disks.keys())
                    trial.checker.require(
                        !claims.isLost(claim),
                        `content: ${claim} has no volume after a successful run`,
                    );
        },
    };
}
