/**
 * Builds TypeScript source. Text from an input file is emitted only as an escaped string or a one-line comment, so it
 * cannot inject code.
 */
import { singleLine } from "../provider/basics/single-line";
import { isObject } from "../provider/model/raw-object";

class Code {
    constructor(readonly source: string) {}
}

export type { Code };

export function isCode(value: unknown): value is Code {
    return value instanceof Code;
}

/** A template of source text. Interpolated values become literals, unless they are already code. */
export function code(template: TemplateStringsArray, ...values: readonly unknown[]): Code {
    return new Code(String.raw(template, ...values.map(formatLiteral)));
}

export function comment(text: string): Code {
    return new Code(`// ${singleLine(text)}`);
}

/** `object.name`, or `object["name"]` if the name is not an identifier. */
export function propertyAccess(object: Code, name: string): Code {
    return IDENTIFIER.test(name) ? new Code(`${object.source}.${name}`) : code`${object}[${name}]`;
}

const IDENTIFIER = /^[A-Za-z_]\w*$/;

function formatLiteral(value: unknown): string {
    if (isCode(value)) return value.source;
    if (Array.isArray(value)) return `[${value.map(formatLiteral).join(", ")}]`;
    if (!isObject(value)) return singleLine(JSON.stringify(value));
    const fields = Object.entries(value)
        .filter(([, field]) => field !== undefined)
        .map(([name, field]) => `\n${formatField(name, field)},`);
    return fields.length === 0 ? "{}" : `{${fields.join("").replaceAll("\n", "\n    ")}\n}`;
}

function formatField(name: string, value: unknown): string {
    // As a plain key, this name would set the object's prototype.
    if (name === "__proto__") return `[${formatLiteral(name)}]: ${formatLiteral(value)}`;
    if (!IDENTIFIER.test(name)) return `${formatLiteral(name)}: ${formatLiteral(value)}`;
    return isCode(value) && value.source === name ? name : `${name}: ${formatLiteral(value)}`;
}
