/** Quotes text as one literal word of a POSIX shell. */
export function shellQuote(text: string): string {
    return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Quotes only if necessary, for a command that is printed for the user to run. */
export function shellQuoteIfNeeded(text: string): string {
    return /^[\w.,:-]+$/.test(text) ? text : shellQuote(text);
}
