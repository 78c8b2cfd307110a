import type { HostOperation } from "../stages/operation";
import type { CheckedUpdate } from "./update-phases";

/** Defers the update, which has changed no setting yet. */
export class UnannouncedRestart extends Error {}

/** The plan only estimates whether new settings need a restart. The checks have compared them with the host's files. */
export function requireAnnouncedRestart({ keepsRunning }: HostOperation, { stopsK0s }: CheckedUpdate): void {
    if (keepsRunning === true && stopsK0s)
        throw new UnannouncedRestart("the new settings need a restart that this run has not announced");
}
