/** The messages under Diagnostics in the CLI's output, each as `resource: message`. */
export function messagesIn(output: string): string {
    const blocks = [...output.matchAll(/^ {2}\S+ \((.+)\):\n((?: {4}.*\n)+)/gm)];
    return blocks.map(([, name = "", lines = ""]) => lines.replace(/^ {4}/gm, () => `${name}: `)).join("");
}
