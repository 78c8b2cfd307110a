/** Checks that state what they need, so that each caller runs all that it can and names the rest. */
import { ConnectionError, MkeError, reasonOf, TimeoutError } from "../basics/errors";
import type { Log } from "../basics/log";
import type { FailedCheck, Findings } from "../decide/plans/findings";
import type { NodeInputs } from "../model/inputs";
import type { Staged } from "../stages/stage";
import { pipeline, type Steps } from "./pipeline";

/** Each includes the one before it. `write`: a temporary file on the host. */
export type Need = "host" | "cluster" | "write";

export interface Check<On, Context, Needs extends Need = Need> {
    /** Completes "not checked: …". */
    readonly name: string;
    readonly needs: Needs;
    /** The inputs that it depends on, among those that a preview may not know yet. */
    readonly reads?: readonly (keyof NodeInputs)[];
    /** Another resource of the same program may set up what it looks for, such as a firewall rule or a file. */
    readonly isExternal?: true;
    /** Returns false or undefined if the check does not apply. */
    readonly steps: (subject: On, context: Context) => Steps<On>;
}

/**
 * Runs the checks that write nothing, and returns their results instead of throwing or logging them. It continues after an external
 * check has failed, so that such a failure cannot hide a certain one. `unknown`: names of inputs whose values are substitutes.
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
                else failed.push({ refusal: { ...error.diagnosis, kind: "refuse", lookAgain: false }, isExternal });
            }
        }
        if (failed.at(-1)?.isExternal === false) break;
    }
    return { failed, unchecked, warnings };
}

function isInconclusive(error: MkeError): boolean {
    return error instanceof ConnectionError || error instanceof TimeoutError || error.retryable;
}
