/**
 * Escapes line breaks, control characters and invisible characters as `\uXXXX`, so that the text can be embedded in a
 * single line, such as a comment in generated code.
 */
export function singleLine(text: string): string {
    const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
    return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) => character.split("").map(escape).join(""));
}
