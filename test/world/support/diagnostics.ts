/** Extracts the lines under "Diagnostics" from the output of the Pulumi CLI. */
export function diagnosticsIn(output: string): string {
    // Each block is a heading such as "  TYPE (NAME):", followed by lines that are indented by four spaces.
    const blocks = [...output.matchAll(/^ {2}\S+ \(.+\):\n((?: {4}.*\n)+)/gm)];
    return blocks.map(([, lines = ""]) => lines.replace(/^ {4}/gm, "")).join("");
}
