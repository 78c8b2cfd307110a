import type { Path, YamlDocument } from "../../adapters/local/yaml-text";
import { quote } from "../../inputs/shape";
import { bagOf, isBag, isMissing } from "../../model/bag";
import type { Reporter } from "../diagnostics";
import { valueAt } from "../listed";
import { notSet, type Variables } from "../variables";

interface Source {
    readonly document: YamlDocument;
    readonly report: Reporter;
    readonly variables: Variables;
}

/** The booleans of YAML 1.1. */
const TRUE = /^(y|yes|true|on)$/i;
const FALSE = /^(n|no|false|off)$/i;

/**
 * A field of a k0sctl or mkectl file. As in Go's YAML decoder, the expected type decides how a scalar is read. A field
 * tracks which of its children were requested, so that all the others can be reported.
 */
export class Field {
    private readonly value: unknown;
    private readonly requested = new Set<string>();

    constructor(
        private readonly source: Source,
        readonly path: Path = [],
    ) {
        this.value = valueAt(source.document.verbatim, path);
    }

    get name(): string {
        return this.path.findLast((step) => typeof step === "string") ?? "";
    }

    /** False if the field is missing, empty or false. Go does not distinguish a zero value from a missing field. */
    get isSet(): boolean {
        const { value } = this;
        return typeof value === "string" ? value !== "" && !FALSE.test(value) : Object.keys(value ?? {}).length > 0;
    }

    get isMap(): boolean {
        return isBag(this.value);
    }

    /** The value with ordinary YAML types, for a subtree that is passed on without conversion. */
    get parsed(): unknown {
        return valueAt(this.source.document.value, this.path);
    }

    get isUnquotedNumber(): boolean {
        return typeof this.parsed === "number";
    }

    error(message: string): void {
        this.source.report.error(this.path, message);
    }

    warn(message: string): void {
        this.source.report.warn(this.path, message);
    }

    child(name: string): Field {
        this.requested.add(name);
        return new Field(this.source, [...this.path, name]);
    }

    /** The entries of a map that have not been requested. */
    remaining(): Field[] {
        if (!this.isMap) this.expected("a map");
        const names = Object.keys(bagOf(this.value)).filter((name) => !this.requested.has(name));
        return names.map((name) => new Field(this.source, [...this.path, name]));
    }

    /** Rejects the remaining entries, as k0sctl's strict decoding does. */
    rejectRemaining(): void {
        for (const field of this.remaining()) {
            const written = field.name.toLowerCase();
            const similar = [...this.requested].find((name) => written.startsWith(name.toLowerCase()));
            field.error(
                `unknown field ${quote(field.name)} in ${this.name}${similar === undefined ? "" : `; did you mean ${similar}?`}`,
            );
        }
    }

    items(): Field[] {
        if (Array.isArray(this.value))
            return this.value.map((_, index) => new Field(this.source, [...this.path, index]));
        this.expected("a list");
        return [];
    }

    /**
     * Undefined if missing or empty. The text may contain placeholders for "deferred" environment variables, which the
     * generated program looks up when it runs.
     */
    text(): string | undefined {
        if (typeof this.value !== "string") {
            this.expected("a string");
            return undefined;
        }
        const { variables } = this.source;
        if (!variables.isDeferred) variables.usedIn(this.value).forEach((variable) => this.error(notSet(variable)));
        return this.value || undefined;
    }

    hasVariables(text: string): boolean {
        return this.source.variables.usedIn(text).length > 0;
    }

    /**
     * Substitutes the variables now instead of deferring them, for text that determines the structure of the generated
     * program.
     */
    constant(text = this.text() ?? ""): string {
        const { variables } = this.source;
        if (!this.hasVariables(text)) return text;
        for (const variable of variables.usedIn(text)) {
            if (variables.evaluate(variable) === undefined) this.error(notSet(variable));
            else this.warn(`${this.name} is fixed to the value that ${variable.name} had during conversion`);
        }
        return this.current(text);
    }

    /** The text with the current values of its variables. An unset variable stays `${NAME}`. */
    current(text: string): string {
        const { variables } = this.source;
        return variables
            .partsOf(text)
            .map((part) => (typeof part === "string" ? part : (variables.evaluate(part) ?? `\${${part.name}}`)))
            .join("");
    }

    boolean(): boolean {
        const text = this.constant();
        if (text !== "" && !TRUE.test(text) && !FALSE.test(text)) this.expected("true or false");
        return TRUE.test(text);
    }

    /** A YAML 1.1 integer, in which a leading zero means octal. Other text is returned for the input check to reject. */
    integer(): number | string | undefined {
        const text = this.text();
        const digits = (text ?? "").replace(/^\+|_/g, "").replace(/^0(?=[0-7]+$)/, "0o");
        return /^\d/.test(digits) && Number.isInteger(Number(digits)) ? Number(digits) : text;
    }

    /** A map of strings; undefined if it is empty. */
    textMap(): Record<string, string> | undefined {
        const entries = this.remaining().map((entry) => [entry.constant(entry.name), entry.text() ?? ""] as const);
        return entries.length === 0 ? undefined : Object.fromEntries(entries);
    }

    private expected(type: string): void {
        if (isMissing(this.value)) return;
        const subject = typeof this.path.at(-1) === "number" ? `each entry of ${this.name}` : this.name;
        const [variable] = this.source.variables.usedIn(this.value);
        this.error(`${subject} must be ${type}${variable === undefined ? "" : `, not the variable ${variable.name}`}`);
    }
}
