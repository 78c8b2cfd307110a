/**
 * Preflight checks declare the access that they need, so that a dry run can run some and report the others as not
 * checked.
 */
import { ConnectionError, MkeError, reasonOf, TimeoutError } from "../basics/errors";
import type { Log } from "../basics/log";
import type { FailedCheck, Findings } from "../decide/plans/findings";
import type { NodeInputs } from "../model/inputs";
import type { Staged } from "../stages/stage";
import { pipeline, type Steps } from "./pipeline";

/**
 * The access that a check needs. Each level includes the previous one. `write` means writing a temporary file on the
 * host.
 */
export type RequiredAccess = "host" | "cluster" | "write";

export interface Check<On, Context, Needs extends RequiredAccess = RequiredAccess> {
    /** Shown after "not checked: " if the check is skipped. */
    readonly name: string;
    readonly needs: Needs;
    /** The inputs that the check depends on. A preview skips the check if any of them is unknown. */
    readonly reads?: readonly (keyof NodeInputs)[];
    /**
     * The check tests something that another resource of the program may still create, such as a firewall rule or a
     * file.
     */
    readonly isExternal?: true;
    /** Returns false or undefined if the check does not apply. */
    readonly steps: (subject: On, context: Context) => Steps<On>;
}

/**
 * Runs the read-only checks, and returns their results instead of throwing or logging them. Stops at the first failure,
 * unless that check `isExternal`: such a failure may go away, and must not hide a definite one. `unknown` names the
 * inputs that hold placeholders for unknown values.
 */
export async function dryRunChecks<On extends Staged, Context>(
    checks: readonly Check<On, Context>[],
    subject: On,
    context: Context,
    unknown: readonly string[] = [],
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
    const silent = { ...subject, log, isDryRun: true };
    for (const { name, needs, reads = [], isExternal = false, steps } of checks) {
        if (reads.some((input) => unknown.includes(input))) unchecked.push(name);
        else if (needs === "write") unchecked.push(...(steps(silent, context) ? [name] : []));
        else {
            try {
                await pipeline(steps)(silent, context);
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
