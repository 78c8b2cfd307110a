/**
 * The shape of every warning and error: a summary, the evidence, and each way on.
 *
 *     the removal would strand a local volume
 *       claim shop/data, on Node w1
 *     To copy it to another node, add:
 *         drain: { rules: [{ namespace: "shop", volumes: "move" }] }
 *     Or keep this node.
 */
import { formatList, MAX_ITEMS, shortList } from "./text";

/**
 * A sentence that states what the operation had changed when it failed. A dry run changes nothing, so it omits the
 * sentence.
 */
export interface Effect {
    readonly effect: string;
}

/** The ways on, in the order in which they are printed. Each starts a line. */
export type Advice = string | Effect | undefined | readonly Advice[];

/** Text that is printed line by line. Undefined and empty entries are left out. */
export type Lines = string | undefined | readonly Lines[];

export interface Message {
    /**
     * The summary: what is wrong, in one short clause, because Pulumi repeats it in the resource's row of every display.
     * It is printed as written. Lists and quoted errors belong in `evidence`.
     */
    readonly what: string;
    /** The observations that support it, such as a command's output. Callers pass only text that holds no secret. */
    readonly evidence?: Lines;
    /** Each way on, the likeliest first. */
    readonly advice?: Advice;
}

export function formatMessage({ what, evidence, advice }: Message): string {
    return [what, ...indented(formatList(splitLines(evidence), "\n"), 2), ...splitLines(advice)].join("\n");
}

/** Several problems as one `what`: the first is the summary, and each other has a line of evidence. */
export function formatProblems([first = "", ...others]: readonly string[]): string {
    const what = others.length === 0 ? first : withSummarySuffix(first, ` (and ${others.length} more)`);
    return formatMessage({ what, evidence: shortList(others, MAX_ITEMS - 1, "\n") });
}

/** One way on, followed by the inputs or commands that the user pastes. */
export function adviceToPaste(introduction: string, ...snippets: readonly Lines[]): string {
    return [introduction, ...indented(snippets, 4)].join("\n");
}

export function withSummarySuffix(text: string, suffix: string): string {
    const [summary = "", ...others] = text.split("\n");
    return [summary + suffix, ...others].join("\n");
}

export function splitLines(lines: Lines | Advice): string[] {
    if (lines === undefined || lines === "") return [];
    if (typeof lines === "string") return lines.split("\n");
    return "effect" in lines ? splitLines(lines.effect) : lines.flatMap(splitLines);
}

function indented(lines: Lines, width: number): string[] {
    return splitLines(lines).map((line) => " ".repeat(width) + line);
}
