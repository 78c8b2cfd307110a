import type { Path, YamlDocument } from "../../adapters/local/yaml-text";
import { quote } from "../../inputs/shape";
import { objectOrEmpty, isObject, isMissing } from "../../model/raw-object";
import type { Reporter } from "../diagnostics";
import { valueAt } from "../host-list";
import { describeUnsetVariable, type Variables } from "../variables";

export interface FieldSource {
    readonly document: YamlDocument;
    readonly report: Reporter;
    readonly variables: Variables;
}

/** The newest k0sctl whose fields are all known here. */
const NEWEST_K0SCTL = "0.35.0";

/** The booleans of YAML 1.1. */
const TRUE = /^(y|yes|true|on)$/i;
const FALSE = /^(n|no|false|off)$/i;

/**
 * A field in a YAML file of k0sctl or mkectl (MKE's installer). As in Go's YAML decoder, the expected type decides how
 * a scalar is read. A field remembers which children were requested with `child`, so that the remaining children can be
 * reported as unknown or ignored.
 *
 * The file may use environment variables, such as `${SSH_USER}`. Normally they are substituted before parsing. When
 * `pulumi-mke convert` generates a Pulumi program from the file, the variables are "deferred" instead: the text keeps a
 * placeholder for each variable, and the generated program reads the variable at run time.
 */
export class Field {
    /** The field's content, with numbers and booleans still as text. */
    private readonly value: unknown;
    private readonly requestedNames = new Set<string>();

    constructor(
        private readonly source: FieldSource,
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
        return isObject(this.value);
    }

    get isList(): boolean {
        return Array.isArray(this.value);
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
        this.requestedNames.add(name);
        return new Field(this.source, [...this.path, name]);
    }

    /** The entries of a map that have not been requested. */
    unreadChildren(): Field[] {
        if (!this.isMap) this.reportWrongType("a map");
        const names = Object.keys(objectOrEmpty(this.value)).filter((name) => !this.requestedNames.has(name));
        return names.map((name) => new Field(this.source, [...this.path, name]));
    }

    /** Rejects the remaining entries, as k0sctl's strict decoding does. */
    rejectUnreadChildren(): void {
        for (const field of this.unreadChildren()) {
            const lowerCaseName = field.name.toLowerCase();
            const suggestion = [...this.requestedNames].find((name) => lowerCaseName.startsWith(name.toLowerCase()));
            const hint = suggestion === undefined ? "" : `; did you mean ${suggestion}?`;
            field.error(
                `unknown field ${quote(field.name)} in ${this.name}${hint} (pulumi-mke reads the fields of k0sctl up to ${NEWEST_K0SCTL})`,
            );
        }
    }

    items(): Field[] {
        if (Array.isArray(this.value))
            return this.value.map((_, index) => new Field(this.source, [...this.path, index]));
        this.reportWrongType("a list");
        return [];
    }

    /** Undefined if the field is missing or empty. The text may contain placeholders for deferred variables. */
    text(): string | undefined {
        if (typeof this.value !== "string") {
            this.reportWrongType("a string");
            return undefined;
        }
        const { variables } = this.source;
        // Without deferral, every variable that has a value is already substituted. Any remaining variable is unset.
        if (!variables.isDeferred)
            variables.findIn(this.value).forEach((variable) => this.error(describeUnsetVariable(variable)));
        return this.value || undefined;
    }

    hasVariables(text: string): boolean {
        return this.source.variables.findIn(text).length > 0;
    }

    /**
     * Substitutes even deferred variables, with a warning. Use this if the conversion itself needs the value, such as a
     * host's `role`, which determines the structure of the generated program.
     */
    resolveNow(text = this.text() ?? ""): string {
        const { variables } = this.source;
        if (!this.hasVariables(text)) return text;
        for (const variable of variables.findIn(text)) {
            if (variables.evaluate(variable) === undefined) this.error(describeUnsetVariable(variable));
            else this.warn(`${this.name} is fixed to the value that ${variable.name} had during conversion`);
        }
        return this.expandVariables(text);
    }

    /** The text with the current values of its variables. An unset variable stays `${NAME}`. */
    expandVariables(text: string): string {
        const { variables } = this.source;
        return variables
            .splitAtVariables(text)
            .map((part) => (typeof part === "string" ? part : (variables.evaluate(part) ?? `\${${part.name}}`)))
            .join("");
    }

    boolean(): boolean {
        const text = this.resolveNow();
        if (text !== "" && !TRUE.test(text) && !FALSE.test(text)) this.reportWrongType("true or false");
        return TRUE.test(text);
    }

    /** A YAML 1.1 integer, in which a leading zero means octal. Other text is returned for validation to reject. */
    integer(text = this.text()): number | string | undefined {
        const digits = (text ?? "").replace(/^\+|_/g, "").replace(/^0(?=[0-7]+$)/, "0o");
        return /^\d/.test(digits) && Number.isInteger(Number(digits)) ? Number(digits) : text;
    }

    /** A map of strings; undefined if it is empty. */
    textMap(): Record<string, string> | undefined {
        const entries = this.unreadChildren().map(
            (entry) => [entry.resolveNow(entry.name), entry.text() ?? ""] as const,
        );
        return entries.length === 0 ? undefined : Object.fromEntries(entries);
    }

    /** A subtree without a schema, with the types of YAML 1.1. */
    data(): unknown {
        if (this.isList) return this.items().map((item) => item.data());
        if (this.isMap)
            return Object.fromEntries(
                this.unreadChildren().map((entry) => [entry.resolveNow(entry.name), entry.data()]),
            );
        if (isMissing(this.value)) return this.value;
        const text = this.text() ?? "";
        if (!this.source.document.isUnquoted(this.path)) return text;
        const expanded = this.expandVariables(text);
        // A generated program would read a variable as a string, so a boolean or an integer is resolved now.
        if (TRUE.test(expanded) || FALSE.test(expanded)) return this.boolean();
        const integer = this.integer(/^\d+$/.test(expanded) ? this.resolveNow() : text);
        return typeof integer === "number" ? integer : this.parsed;
    }

    private reportWrongType(type: string): void {
        if (isMissing(this.value)) return;
        const subject = typeof this.path.at(-1) === "number" ? `each entry of ${this.name}` : this.name;
        const [variable] = this.source.variables.findIn(this.value);
        this.error(`${subject} must be ${type}${variable === undefined ? "" : `, not the variable ${variable.name}`}`);
    }
}
