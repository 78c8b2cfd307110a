import type { TextPosition } from "../adapters/local/yaml-text";
import { shortHash } from "../basics/hash";

export type Environment = Readonly<Record<string, string | undefined>>;

/** An expression such as `$NAME`, `${NAME}` or `${NAME:-default}`, as k0sctl reads it (a8m/envsubst 1.4.3). */
export interface Variable {
    readonly name: string;
    /** When `substitute` is used instead of the variable's value. */
    readonly substituteWhen: "never" | "if-unset" | "if-empty" | "if-set";
    /** The part after the operator, such as `default` in `${NAME:-default}`. */
    readonly substitute: string | Variable;
}

const OPERATORS: Readonly<Record<string, Variable["substituteWhen"]>> = {
    "-": "if-unset",
    "=": "if-unset",
    ":-": "if-empty",
    ":=": "if-empty",
    "+": "if-set",
    ":+": "if-set",
};

/**
 * Matches, in this order: the escape `$$`, `$NAME` (except `$_`), `${NAME}` with an optional operator and substitute,
 * and any other `${`, which is unsupported.
 */
const EXPRESSION = /\$\$|\$(?!_\b)(\w+)|\$\{(\w+)(?:(:?[-=+])((?:[^$}]|\$(?!\{))*))?\}|\$\{/g;

/**
 * Substitutes environment variables in the text of a file before it is parsed. An unset variable becomes a placeholder:
 * a token that is valid anywhere in YAML and can be found again in the parsed values. With `isDeferred`, every variable
 * becomes a placeholder, so that the program that `pulumi-mke convert` generates can look it up at run time.
 */
export class Variables {
    readonly text: string;
    /** Where `${` begins no supported expression. Such text is left as it is. */
    readonly unsupportedPositions: TextPosition[] = [];
    private readonly variableByPlaceholder = new Map<string, Variable>();
    private readonly prefix: string;
    private readonly placeholderPattern: RegExp;

    constructor(
        source: string,
        private readonly environment: Environment,
        readonly isDeferred: boolean,
    ) {
        // A file cannot contain its own hash, so placeholders never collide with its text.
        this.prefix = `x${shortHash(source)}`;
        this.placeholderPattern = new RegExp(`(${this.prefix}[0-9a-f]{16})`);
        this.text = source
            .split("\n")
            .map((line, index) => this.expandLine(line, index + 1))
            .join("\n");
    }

    /** Splits a parsed string into its text and its variables. */
    splitAtVariables(text: string): (string | Variable)[] {
        return text
            .split(this.placeholderPattern)
            .filter((part) => part !== "")
            .map((part) => this.variableByPlaceholder.get(part) ?? part);
    }

    findIn(value: unknown): Variable[] {
        if (typeof value !== "string" || !value.includes(this.prefix)) return [];
        return this.splitAtVariables(value).filter((part) => typeof part !== "string");
    }

    /** The text with `${NAME}` for each placeholder, for messages. */
    display(text: string): string {
        return this.splitAtVariables(text)
            .map((part) => (typeof part === "string" ? part : `\${${part.name}}`))
            .join("");
    }

    /** Undefined if the variable is unset and has no default. */
    evaluate(part: string | Variable): string | undefined {
        if (typeof part === "string") return part;
        const value = Object.hasOwn(this.environment, part.name) ? this.environment[part.name] : undefined;
        switch (part.substituteWhen) {
            case "never":
                return value;
            case "if-unset":
                return value ?? this.evaluate(part.substitute);
            case "if-empty":
                return value || this.evaluate(part.substitute);
            case "if-set":
                return value === undefined ? "" : this.evaluate(part.substitute);
        }
    }

    private expandLine(text: string, line: number): string {
        const isComment = text.trimStart().startsWith("#");
        return text.replace(
            EXPRESSION,
            (
                match: string,
                bareName?: string,
                bracedName?: string,
                operator: string = "",
                substitute: string = "",
                offset: number = 0,
            ) => {
                if (match === "$$") return "$";
                const name = bareName ?? bracedName;
                if (name === undefined) {
                    if (!isComment) this.unsupportedPositions.push({ line, column: offset + 1 });
                    return match;
                }
                const variable: Variable = {
                    name,
                    substituteWhen: OPERATORS[operator] ?? "never",
                    substitute: parseSubstitute(substitute),
                };
                if (this.isDeferred) return this.placeholderFor(variable);
                return this.evaluate(variable) ?? this.placeholderFor(variable);
            },
        );
    }

    private placeholderFor(variable: Variable): string {
        const placeholder = this.prefix + shortHash(JSON.stringify(variable));
        this.variableByPlaceholder.set(placeholder, variable);
        return placeholder;
    }
}

/**
 * The error message for an unset variable. k0sctl substitutes an empty string instead, but here that could silently
 * change an input and so replace a node.
 */
export function describeUnsetVariable({ name }: Variable): string {
    return `the environment variable ${name} is not set; set it, give a default (\${${name}:-value}), or write $$ for a literal $`;
}

/** A substitute is either text or another variable, as in `${SSH_USER:-$USER}`. */
function parseSubstitute(text: string): string | Variable {
    return /^\$\w+$/.test(text) ? { name: text.slice(1), substituteWhen: "never", substitute: "" } : text;
}
