/** What the checks of a dry run found. */
import type { RefusedObstacle } from "../health/obstacles";
import type { Refusal } from "../plans/refusal";

export interface FailedCheck {
    readonly refusal: Refusal;
    /** True if another resource of the same program may fix the cause before the real operation runs. */
    readonly dependsOnInfrastructure: boolean;
}

export interface Findings {
    readonly failed: readonly FailedCheck[];
    /** Names of the checks that apply and did not run. */
    readonly unchecked: readonly string[];
    readonly warnings: readonly string[];
    /** One of the warnings becomes a refusal, unless its cause goes away before the real operation. */
    readonly isUndecided?: boolean;
    /** The undecided losses that only certain steps of the run can lift. */
    readonly obstacles?: readonly RefusedObstacle[];
}

export const NO_FINDINGS: Findings = { failed: [], unchecked: [], warnings: [] };
