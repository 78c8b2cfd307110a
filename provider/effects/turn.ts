/** A node's unfinished part of a rolling update. Its annotations block the updates of other nodes (safety.md 36). */
import { type Drift, driftOf } from "../model/drift";
import { type TurnKind, listUnfinishedUpdates } from "../model/rollout/rollout-turn";
import { setTurnAnnotations } from "../stages/record-update";
import { type Effect, foundOnNode } from "./effect";

export const turnEffect: Effect<TurnKind> = {
    kind: "turn",
    find: async (source) => [
        ...(await source.nodes()).flatMap((node) =>
            listUnfinishedUpdates(node).map((work) => foundOnNode(node, work, describeTurn(work))),
        ),
        ...(await source.etcdMembers()).flatMap(({ annotations, peerAddress }) =>
            listUnfinishedUpdates({ annotations }).map((record) => ({
                record,
                peerAddress,
                drift: describeTurn(record),
            })),
        ),
    ],
    // Restoring the old settings undoes a restart, but neither an upgrade nor a maintenance.
    settle: (operation, work, settlement) =>
        setTurnAnnotations(operation, settlement === "finish" ? work : ["restart"], () => null),
};

function describeTurn(work: TurnKind): Drift {
    return driftOf(work === "maintenance" ? "maintenance-interrupted" : "change-unverified");
}
