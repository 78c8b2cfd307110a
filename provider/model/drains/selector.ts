/** One expression of a label selector or a node selector. */
export interface SelectorRequirement {
    readonly key: string;
    readonly operator: string;
    readonly values: readonly string[];
}

export function matchesSelector(
    labels: Readonly<Record<string, string>>,
    requirements: readonly SelectorRequirement[],
): boolean {
    return requirements.every(({ key, operator, values }) => {
        const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
        if (operator === "Gt") return Number(value) > Number(values[0]);
        if (operator === "Lt") return Number(value) < Number(values[0]);
        const comparesValues = operator.endsWith("In");
        const isNegated = operator === "NotIn" || operator === "DoesNotExist";
        const matches = value !== undefined && (!comparesValues || values.includes(value));
        return isNegated ? !matches : matches;
    });
}

/** `tier in (web, db)` or `tier notin (web)`. */
const SET_PATTERN = /^(?<key>[^\s=!(),]+)\s+(?<operator>in|notin)\s*\((?<values>[^()]+)\)$/;
/** `tier=web`, `tier==web` or `tier!=web`. */
const COMPARISON_PATTERN = /^(?<key>[^\s=!(),]+)\s*(?<operator>==?|!=)\s*(?<values>[^\s=!(),]*)$/;
/** `tier` or `!tier`. */
const EXISTENCE_PATTERN = /^(?<operator>!?)\s*(?<key>[^\s=!(),]+)$/;
const COMMA_OUTSIDE_PARENTHESES = /,(?![^()]*\))/;
/** Maps kubectl's operators to those of the Kubernetes API. */
const OPERATORS: Readonly<Record<string, string>> = {
    in: "In",
    "=": "In",
    "==": "In",
    notin: "NotIn",
    "!=": "NotIn",
    "": "Exists",
    "!": "DoesNotExist",
};

/**
 * Parses a label selector in kubectl's syntax, without validating its keys and values. Undefined if it is malformed.
 */
export function parseSelector(text: string): SelectorRequirement[] | undefined {
    const requirements = text.split(COMMA_OUTSIDE_PARENTHESES).map(parseRequirement);
    return requirements.every((requirement) => requirement !== undefined) ? requirements : undefined;
}

function parseRequirement(text: string): SelectorRequirement | undefined {
    const groups = [SET_PATTERN, COMPARISON_PATTERN, EXISTENCE_PATTERN]
        .map((pattern) => pattern.exec(text.trim())?.groups)
        .find(Boolean);
    if (groups === undefined) return undefined;
    const { key = "", operator = "", values } = groups;
    return {
        key,
        operator: OPERATORS[operator] ?? "",
        values: values?.split(",").map((value) => value.trim()) ?? [],
    };
}

/** The inverse of `parseSelector`. */
export function formatSelector(requirements: readonly SelectorRequirement[]): string {
    const format = ({ key, operator, values }: SelectorRequirement): string => {
        if (operator === "In" && values.length === 1) return `${key}=${values.join()}`;
        if (operator.endsWith("In")) return `${key} ${operator.toLowerCase()} (${values.join()})`;
        return operator === "Exists" ? key : `!${key}`;
    };
    return requirements.map(format).join();
}
