/** Describes a recognisable formatting mistake in a private key, without quoting the key. */
export function findKeyFormatProblem(text: string): string | undefined {
    if (/-----(\\r)?\\n/.test(text)) {
        return 'contains literal \\n instead of line breaks; restore them, e.g. key.replace(/\\\\n/g, "\\n")';
    }
    if (/\n[ \t]+\S/.test(text.trim()) && !text.includes("PuTTY")) {
        return "has indented lines; pass the file's content unchanged";
    }
    return undefined;
}
