import type { Scene } from "../scene";
import type { SharedInputs } from "../scene-program";
import type { SimHost } from "../../sim";

export type Role = "controller" | "worker";
export type Origin = "joined" | "adopted";

/** A kind of drift. `change`, `message` and `up` are the cells of its row in docs/development/drift.md. */
export interface DriftRow {
    readonly change: string;
    /** Part of an entry of `drift`. A word in angle brackets stands for any text. */
    readonly message: string;
    readonly up: string;
    /** `repaired`: without a start of k0s. `restarted`: repaired with one. `reported`: `up` passes and changes nothing. */
    readonly outcome: Outcome | Readonly<Record<Origin, Outcome>>;
    /** Default: both. */
    readonly roles?: readonly Role[];
    /** Default: both. */
    readonly origins?: readonly Origin[];
    /** Runs before the `up` that applies `inputs`. */
    readonly prepare?: (scene: Scene) => void;
    /** The inputs of all controllers, or of all workers. An `up` applies them before the change. */
    readonly inputs?: SharedInputs;
    /** Makes the change. May return the administrator's repair, as an alternative to `undo`. */
    readonly make: (host: SimHost, scene: Scene) => unknown;
    /** The administrator's repair of drift that is only reported. */
    readonly undo?: (host: SimHost, scene: Scene) => unknown;
}

type Outcome = "repaired" | "restarted" | "reported";
