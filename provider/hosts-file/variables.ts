import { createHash } from "node:crypto";
import type { TextPosition } from "../adapters/local/yaml-text";

export type Environment = Readonly<Record<string, string | undefined>>;

/** An expression such as `$NAME`, `${NAME}` or `${NAME:-default}`, as k0sctl reads it (a8m/envsubst 1.4.3). */
export interface Variable {
    readonly name: string;
    /** When `word` is used instead of the variable's value. */
    readonly useWord: "never" | "if-unset" | "if-empty" | "if-set";
    readonly word: string | Variable;
}

const OPERATORS: Readonly<Record<string, Variable["useWord"]>> = {
    "-": "if-unset",
    "=": "if-unset",
    ":-": "if-empty",
    ":=": "if-empty",
    "+": "if-set",
    ":+": "if-set",
};

const EXPRESSION = /\$\$|\$(?!_\b)(\w+)|\$\{(\w+)(?:(:?[-=+])((?:[^$}]|\$(?!\{))*))?\}|\$\{/g;

/**
 * Substitutes environment variables in the text of a file before it is parsed. A variable that is unset, or deferred to
 * a generated program, becomes a placeholder: a word that is valid anywhere in YAML and can be found again in the
 * parsed values.
 */
export class Variables {
    readonly text: string;
    /** Where `${` begins no supported expression. Such text is left as it is. */
    readonly unsupported: TextPosition[] = [];
    private readonly byPlaceholder = new Map<string, Variable>();
    private readonly prefix: string;
    private readonly placeholder: RegExp;

    constructor(
        source: string,
        private readonly environment: Environment,
        readonly isDeferred: boolean,
    ) {
        // A file cannot contain its own hash, so placeholders never collide with its text.
        this.prefix = `x${hash(source)}`;
        this.placeholder = new RegExp(`(${this.prefix}[0-9a-f]{16})`);
        this.text = source
            .split("\n")
            .map((line, index) => this.substitute(line, index + 1))
            .join("\n");
    }

    /** Splits a parsed string into its text and its variables. */
    partsOf(text: string): (string | Variable)[] {
        return text
            .split(this.placeholder)
            .filter((part) => part !== "")
            .map((part) => this.byPlaceholder.get(part) ?? part);
    }

    usedIn(value: unknown): Variable[] {
        if (typeof value !== "string" || !value.includes(this.prefix)) return [];
        return this.partsOf(value).filter((part) => typeof part !== "string");
    }

    /** The text with `${NAME}` for each placeholder, for messages. */
    display(text: string): string {
        return this.partsOf(text)
            .map((part) => (typeof part === "string" ? part : `\${${part.name}}`))
            .join("");
    }

    /** Undefined if the variable is unset and has no default. */
    evaluate(part: string | Variable): string | undefined {
        if (typeof part === "string") return part;
        const value = Object.hasOwn(this.environment, part.name) ? this.environment[part.name] : undefined;
        switch (part.useWord) {
            case "never":
                return value;
            case "if-unset":
                return value ?? this.evaluate(part.word);
            case "if-empty":
                return value || this.evaluate(part.word);
            case "if-set":
                return value === undefined ? "" : this.evaluate(part.word);
        }
    }

    private substitute(text: string, line: number): string {
        const isComment = text.trimStart().startsWith("#");
        return text.replace(
            EXPRESSION,
            (
                match: string,
                bare?: string,
                braced?: string,
                operator: string = "",
                word: string = "",
                offset: number = 0,
            ) => {
                if (match === "$$") return "$";
                const name = bare ?? braced;
                if (name === undefined) {
                    if (!isComment) this.unsupported.push({ line, column: offset + 1 });
                    return match;
                }
                const variable: Variable = {
                    name,
                    useWord: OPERATORS[operator] ?? "never",
                    word: /^\$\w+$/.test(word) ? { name: word.slice(1), useWord: "never", word: "" } : word,
                };
                return (this.isDeferred ? undefined : this.evaluate(variable)) ?? this.placeholderFor(variable);
            },
        );
    }

    private placeholderFor(variable: Variable): string {
        const placeholder = this.prefix + hash(JSON.stringify(variable));
        this.byPlaceholder.set(placeholder, variable);
        return placeholder;
    }
}

/**
 * The error message for an unset variable. k0sctl substitutes an empty string instead, but here that could silently
 * change an input and so replace a node.
 */
export function notSet({ name }: Variable): string {
    return `the environment variable ${name} is not set; set it, give a default (\${${name}:-value}), or write $$ for a literal $`;
}

function hash(text: string): string {
    return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
