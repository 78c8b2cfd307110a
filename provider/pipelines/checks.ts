/**
 * Preflight checks run before a node is added, updated or removed. A dry run, such as `pulumi preview`, uses the same
 * checks to predict failures, but must not change anything. Each check therefore declares what it needs. The dry run
 * skips the checks that it cannot run, and reports them as "not checked".
 */
import { INCONCLUSIVE, isFailure, reasonOf } from "../basics/errors";
import type { Log } from "../basics/log";
import type { FailedCheck, Findings } from "../decide/preview/findings";
import type { NodeInputs } from "../model/inputs";
import type { StageContext } from "../stages/stage";
import { pipeline, type Steps } from "./pipeline";

/**
 * The access that a check needs. Each level includes the previous level.
 * - `host`: reads from the node's host.
 * - `cluster`: also reads from the cluster.
 * - `write`: also makes a temporary change, such as writing a file on the host. A dry run skips these checks.
 */
export type RequiredAccess = "host" | "cluster" | "write";

/**
 * `Subject` is what the check runs on: usually the current operation, with its inputs and connections. `Context`
 * describes the planned change, such as the steps of a removal.
 */
export interface Check<Subject, Context, Access extends RequiredAccess = RequiredAccess> {
    /** Shown after "not checked: " if the check is skipped. */
    readonly name: string;
    readonly requiredAccess: Access;
    /** The inputs that the check depends on. A preview skips the check if any of them is unknown. */
    readonly requiredInputs?: readonly (keyof NodeInputs)[];
    /** If this returns false, an unknown input does not get the check listed as "not checked". */
    readonly isRelevant?: (subject: Subject) => boolean;
    /**
     * The check tests something outside this provider, such as a firewall rule or a file. Another resource of the
     * program may still create that prerequisite, so a check that fails in a preview may pass in `pulumi up`.
     */
    readonly dependsOnInfrastructure?: true;
    /** The check reads something that the operation repairs first. A dry run repairs nothing, so it skips the check. */
    readonly awaitsRepair?: (context: Context) => boolean;
    /** Builds the check's steps without running them. Returns false or undefined if the check does not apply. */
    readonly steps: (subject: Subject, context: Context) => Steps<Subject>;
}

/**
 * Runs the read-only checks, and returns their results instead of throwing or logging them. Stops at the first failure.
 * The exception is a check with `dependsOnInfrastructure`, whose failure may go away and so must not hide later
 * failures.
 *
 * `unknownInputs` names the inputs whose values Pulumi does not know yet in a preview.
 */
export async function dryRunChecks<Subject extends StageContext, Context>(
    checks: readonly Check<Subject, Context>[],
    subject: Subject,
    context: Context,
    unknownInputs: readonly string[] = [],
): Promise<Findings> {
    const failed: FailedCheck[] = [];
    const unchecked: string[] = [];
    const warnings: string[] = [];
    const log: Log = {
        line: () => undefined,
        warn(text, stage) {
            // Collect only the warnings that a check logs itself. A warning with a `stage` is a step's progress line,
            // such as "skipped after 2 s".
            if (stage === undefined) warnings.push(text);
        },
    };
    const dryRunSubject = { ...subject, log, isDryRun: true };
    for (const check of checks) {
        const { name, requiredAccess, requiredInputs = [], dependsOnInfrastructure = false, steps } = check;
        if (requiredInputs.some((input) => unknownInputs.includes(input))) {
            if (check.isRelevant?.(subject) !== false) unchecked.push(name);
            continue;
        }
        if (requiredAccess === "write" || check.awaitsRepair?.(context) === true) {
            const isApplicable = Boolean(steps(dryRunSubject, context));
            if (isApplicable) unchecked.push(name);
            continue;
        }
        try {
            await pipeline(steps)(dryRunSubject, context);
        } catch (error) {
            if (!isFailure(error)) throw error;
            if (isFailure(error, INCONCLUSIVE)) {
                unchecked.push(`${name} (${reasonOf(error)})`);
                continue;
            }
            const { isFinal = false } = error.details;
            const isLocal = isFinal || requiredAccess === "host" || isFailure(error, "invalid-input");
            failed.push({
                refusal: { ...error.diagnosis, kind: "refuse", shouldRecheck: false, ...(isLocal && { isLocal }) },
                dependsOnInfrastructure: dependsOnInfrastructure && !isFinal,
            });
            if (!dependsOnInfrastructure) break;
        }
    }
    return { failed, unchecked, warnings };
}
