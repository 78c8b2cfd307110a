import { type MkeError, RefusedError } from "../../basics/errors";
import type { Topic } from "../../basics/topics";
import { defined } from "../../basics/defined";

/** "Report, fail": nothing is changed. The caller throws `refusedBy` it. */
export interface Refusal {
    readonly kind: "refuse";
    /** One clause, e.g. `scenario 9 (…): cannot add the node in this state`. */
    readonly what: string;
    /** What was seen where, a clause each. */
    readonly evidence: readonly string[];
    readonly topic?: Topic;
    /** True where the state may pass by itself within seconds: look again for a bounded time before believing it. */
    readonly lookAgain: boolean;
    /** For how long at most, in seconds; default 30. */
    readonly lookAgainFor?: number;
    /** Nothing that others do to the cluster meanwhile changes it: a limit that the program sets, a repair that nobody makes. */
    readonly stands?: true;
    /** It may pass with what other operations of this run do: they come first. */
    readonly passesWithOthers?: true;
    /** An earlier run of ours began something on this node: that nothing was changed is true of this run alone. */
    readonly begun?: boolean;
    /** What to do now, where the runbook is not needed for it. */
    readonly advice?: string;
    /** The advice says itself whether anything was changed. */
    readonly saysAll?: true;
    /** What was being done, for the error; default `deciding`. */
    readonly stage?: string;
}

export function refuse(what: string, evidence: readonly string[], topic?: Topic, lookAgain = false): Refusal {
    return { kind: "refuse", what, evidence, lookAgain, ...defined({ topic }) };
}

/** For a refusal before the operation's first change; the run may have changed other nodes. `begun`: this node was changed earlier. */
export function unchanged(begun: boolean): string {
    return begun ? "Nothing more was changed on this node." : "Nothing was changed on this node.";
}

/** True for the plan that says no. */
export function isRefusal(plan: { readonly kind: string }): plan is Refusal {
    return plan.kind === "refuse";
}

/**
 * For a controller that may not go before other nodes: Pulumi's engine starts removals in no order, and no more at a time than
 * `--parallel` says, so that they may wait for the very one that would wait for them.
 */
export const NOT_BEGUN_ADVICE =
    "If this run also removes those nodes, their removal had not started yet: run again, and raise " +
    "`--parallel` if you set it. Nodes that depend on this resource (`dependsOn`) are always removed first.";

/** The inverse of `refusedBy`, for a dry run that reports the error of a check. */
export function refusalOf({ details: { stage, what, output = "", advice = "", topic } }: MkeError): Refusal {
    const own = advice.replace(unchanged(true), "").replace(unchanged(false), "").trim();
    const evidence = output.split("\n").filter((line) => line !== "");
    return { ...refuse(what, evidence, topic), stage, ...(own !== "" && { advice: own }) };
}

/** The error that a refusal ends an operation with. */
export function refusedBy(refusal: Refusal, host: string): RefusedError {
    const { stage = "planning the operation", what, evidence, topic, advice, begun = false, saysAll } = refusal;
    const said = [...(saysAll === true ? [] : [unchanged(begun)]), ...(advice === undefined ? [] : [advice])];
    return new RefusedError({ stage, host, what, output: evidence.join("\n"), advice: said.join(" "), topic });
}
