import { textOf } from "./bag";

/** One flag from a `rawArgs` list in k0s.yaml, which k0s appends verbatim to a component's command line. */
export interface RawArg {
    /** The flag's name without leading dashes. */
    readonly name: string;
    /** Undefined for a flag without a value. */
    readonly value: string | undefined;
    /** The original list entries: `["--name=value"]` or `["--name", "value"]`. */
    readonly words: readonly string[];
}

/** Parses the list as flag parsers do: an entry without a leading dash is the value of the preceding flag. */
export function rawArgsIn(list: unknown): RawArg[] {
    const words = Array.isArray(list) ? list.map(textOf) : [];
    const args: RawArg[] = [];
    for (let at = 0; at < words.length; at += 1) {
        const word = words[at] ?? "";
        const { name = word, value } = /^-{1,2}(?<name>[^=]+)(?:=(?<value>[\s\S]*))?$/.exec(word)?.groups ?? {};
        const next = words[at + 1];
        const isPair = word.startsWith("-") && value === undefined && next !== undefined && !next.startsWith("-");
        if (isPair) at += 1;
        args.push(isPair ? { name, value: next, words: [word, next] } : { name, value, words: [word] });
    }
    return args;
}

/** The list entries for this flag with a new value, in the flag's original one-entry or two-entry form. */
export function withValue({ name, words }: RawArg, value: string): readonly string[] {
    return words.length > 1 ? [words[0] ?? `--${name}`, value] : [`--${name}=${value}`];
}
