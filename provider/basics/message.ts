/**
 * The shape of every warning and error: a summary, the evidence, and each way on.
 *
 *     the removal would strand a local volume
 *       claim shop/data, on Node w1
 *     To copy it to another node, add:
 *         drain: { rules: [{ namespace: "shop", volumes: "move" }] }
 *     Or keep this node.
 */

/** The most characters in a summary. Pulumi repeats a message's first line in the resource's row of every display. */
export const SUMMARY_LIMIT = 160;

/** A shorter summary would not say what is wrong. */
const SHORTEST_SUMMARY = 60;

/** Where a summary may end, best first. The rest of the line starts after the match. A parenthesis in mid-clause is no end. */
const BREAKS = [
    /(?<=\.) (?=[A-Z`])/g,
    /; /g,
    / (?=\()(?!\((?:[^()]|\([^()]*\))*\)(?:[:,]| [^(]))/g,
    /(?<=:) /g,
    /(?<=,) /g,
];

/** Text that is printed line by line. Undefined and empty entries are left out. */
export type Lines = string | undefined | readonly Lines[];

export interface Message {
    /** What is wrong, in one clause. Lists and quoted errors belong in `evidence`. */
    readonly what: string;
    /** The observations that support it. */
    readonly evidence?: Lines;
    /** Each way on, the likeliest first. */
    readonly advice?: Lines;
}

export function formatMessage({ what, evidence, advice }: Message): string {
    return [what, ...indented(evidence, 2), ...splitLines(advice)].join("\n");
}

/** Several problems as one `what`: the first is the summary, and each other has a line of evidence. */
export function formatProblems([first = "", ...others]: readonly string[]): string {
    const what = others.length === 0 ? first : first.replace(/$/m, ` (and ${others.length} more)`);
    return formatMessage({ what, evidence: others });
}

/** One way on, followed by the inputs or commands that the user pastes. */
export function adviceToPaste(introduction: string, ...snippets: readonly Lines[]): string {
    return [introduction, ...indented(snippets, 4)].join("\n");
}

/**
 * Appends `suffix` to the first line, and keeps that line within the limit. Names and quoted errors can have any length,
 * so what does not fit continues on the next line. Nothing is cut, not even a word that exceeds the limit.
 */
export function fitSummary(text: string, suffix = ""): string {
    const [first = "", ...others] = text.split("\n");
    const [summary, ...overflow] = breakLine(first, SUMMARY_LIMIT - suffix.length);
    return [summary + suffix, ...indented(overflow, 2), ...others].join("\n");
}

function breakLine(line: string, limit: number): [string, ...string[]] {
    if (line.length <= limit) return [line];
    const findBreaks = (pattern: RegExp): RegExpExecArray[] =>
        [...line.matchAll(pattern)].filter(
            ({ index }) => index >= SHORTEST_SUMMARY && index <= limit && !isInCode(line, index),
        );
    for (const pattern of BREAKS) {
        const match = findBreaks(pattern).findLast(({ index }) => !isInParentheses(line, index));
        if (match !== undefined) return [line.slice(0, match.index), line.slice(match.index + match[0].length)];
    }
    const space = findBreaks(/ /g).at(-1)?.index ?? line.lastIndexOf(" ", limit);
    return space > 0 ? [line.slice(0, space), line.slice(space + 1)] : [line];
}

/** Parentheses hold quoted errors, which have punctuation of their own. */
function isInParentheses(line: string, index: number): boolean {
    const before = line.slice(0, index);
    return before.split("(").length > before.split(")").length;
}

/** A command in backticks stays on one line, so that it can be pasted. */
function isInCode(line: string, index: number): boolean {
    return line.slice(0, index).split("`").length % 2 === 0;
}

function splitLines(lines: Lines): string[] {
    if (lines === undefined || lines === "") return [];
    return typeof lines === "string" ? lines.split("\n") : lines.flatMap(splitLines);
}

function indented(lines: Lines, width: number): string[] {
    return splitLines(lines).map((line) => " ".repeat(width) + line);
}
