/** The lines under Diagnostics in the CLI's output. */
export function messagesIn(output: string): string {
    const blocks = [...output.matchAll(/^ {2}\S+ \(.+\):\n((?: {4}.*\n)+)/gm)];
    return blocks.map(([, lines = ""]) => lines.replace(/^ {4}/gm, "")).join("");
}
