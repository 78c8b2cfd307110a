/** Text that is HTML already. */
export class Markup {
    constructor(readonly html: string) {}
}

type TemplateValue = string | number | Markup | readonly Markup[];

/** A template tag for HTML. Interpolated strings are escaped; `Markup` values are inserted unchanged. */
export function markup(literals: TemplateStringsArray, ...values: readonly TemplateValue[]): Markup {
    return new Markup(literals.map((text, i) => text + (i < values.length ? asHtml(values[i] ?? "") : "")).join(""));
}

/** Escapes the text, and wraps each part between backticks in a `<code>` element. */
export function renderInlineCode(text: string): Markup {
    return markup`${text.split("`").map((part, i) => (i % 2 === 0 ? markup`${part}` : markup`<code>${part}</code>`))}`;
}

function asHtml(value: TemplateValue): string {
    if (value instanceof Markup) return value.html;
    if (typeof value === "object") return value.map(({ html }) => html).join("");
    return String(value).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
