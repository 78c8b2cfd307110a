/**
 * Preflight checks declare the access that they need, so that a dry run can run some and report the others as not
 * checked.
 */
import { ConnectionError, MkeError, reasonOf, TimeoutError } from "../basics/errors";
import type { Log } from "../basics/log";
import type { FailedCheck, Findings } from "../decide/plans/findings";
import type { NodeInputs } from "../model/inputs";
import type { StageContext } from "../stages/stage";
import { pipeline, type Steps } from "./pipeline";

/**
 * The access that a check needs. Each level includes the previous one. `write` means writing a temporary file on the
 * host.
 */
export type RequiredAccess = "host" | "cluster" | "write";

export interface Check<Subject, Context, Access extends RequiredAccess = RequiredAccess> {
    /** Shown after "not checked: " if the check is skipped. */
    readonly name: string;
    readonly requiredAccess: Access;
    /** The inputs that the check depends on. A preview skips the check if any of them is unknown. */
    readonly requiredInputs?: readonly (keyof NodeInputs)[];
    /**
     * The check tests something that another resource of the program may still create, such as a firewall rule or a
     * file.
     */
    readonly isExternal?: true;
    /** Returns false or undefined if the check does not apply. */
    readonly steps: (subject: Subject, context: Context) => Steps<Subject>;
}

/**
 * Runs the read-only checks, and returns their results instead of throwing or logging them. Stops at the first failure,
 * unless that check `isExternal`: such a failure may go away, and must not hide a definite one. `unknownInputs` names
 * the inputs that hold placeholders for unknown values.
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
            if (stage === undefined) warnings.push(text);
        },
    };
    const dryRunSubject = { ...subject, log, isDryRun: true };
    for (const { name, requiredAccess, requiredInputs = [], isExternal = false, steps } of checks) {
        if (requiredInputs.some((input) => unknownInputs.includes(input))) unchecked.push(name);
        else if (requiredAccess === "write") unchecked.push(...(steps(dryRunSubject, context) ? [name] : []));
        else {
            try {
                await pipeline(steps)(dryRunSubject, context);
            } catch (error) {
                if (!(error instanceof MkeError)) throw error;
                if (isInconclusive(error)) unchecked.push(`${name} (${reasonOf(error)})`);
                else failed.push({ refusal: { ...error.diagnosis, kind: "refuse", shouldRecheck: false }, isExternal });
            }
        }
        if (failed.at(-1)?.isExternal === false) break;
    }
    return { failed, unchecked, warnings };
}

function isInconclusive(error: MkeError): boolean {
    return error instanceof ConnectionError || error instanceof TimeoutError || error.retryable;
}
