import assert from "node:assert/strict";

/** The arguments of the first such `pulumi-mke` command in the output, with its placeholders filled in. */
export function printedCommand(output: string, name: string, values: Readonly<Record<string, string>>): string[] {
    const [, command = assert.fail(`no ${name} command in: ${output}`)] =
        new RegExp(`\`pulumi-mke (${name} [^\`]+)\``).exec(output) ?? [];
    return command.split(" ").map((word) => values[word] ?? word);
}

/** The flags that a restore asks for, as it does if the earlier advice could not name the absent members. */
export function printedGoneFlags(output: string): string[] {
    return /add `(--gone [^`]+)`/.exec(output)?.[1]?.split(" ") ?? [];
}
