import { stringify, objectOrEmpty, type RawObject } from "../raw-object";

/** One flag from a `rawArgs` list in k0s.yaml, which k0s appends verbatim to a component's command line. */
export interface RawArg {
    /** The flag's name without leading dashes. */
    readonly name: string;
    /** Undefined for a flag without a value. */
    readonly value: string | undefined;
    /** The original list entries: `["--name=value"]` or `["--name", "value"]`. */
    readonly tokens: readonly string[];
}

/** Parses the list as flag parsers do: an entry without a leading dash is the value of the preceding flag. */
export function parseRawArgs(list: unknown): RawArg[] {
    const tokens = Array.isArray(list) ? list.map(stringify) : [];
    const args: RawArg[] = [];
    for (let index = 0; index < tokens.length; index += 1) {
        const token = tokens[index] ?? "";
        const { name = token, value } = /^-{1,2}(?<name>[^=]+)(?:=(?<value>[\s\S]*))?$/.exec(token)?.groups ?? {};
        const next = tokens[index + 1];
        const hasSeparateValue =
            token.startsWith("-") && value === undefined && next !== undefined && !next.startsWith("-");
        if (hasSeparateValue) index += 1;
        args.push(hasSeparateValue ? { name, value: next, tokens: [token, next] } : { name, value, tokens: [token] });
    }
    return args;
}

/** The list entries for this flag with a new value, in the flag's original one-entry or two-entry form. */
export function replaceRawArgValue({ name, tokens }: RawArg, value: string): readonly string[] {
    return tokens.length > 1 ? [tokens[0] ?? `--${name}`, value] : [`--${name}=${value}`];
}

/** The arguments of a section of k0s.yaml, such as `spec.api`. k0s appends `rawArgs` after `extraArgs`. */
export function componentArgs({ extraArgs, rawArgs }: RawObject): (readonly [name: string, value: unknown])[] {
    const appended = parseRawArgs(rawArgs).map(({ name, value }) => [name, value] as const);
    return [...Object.entries(objectOrEmpty(extraArgs)), ...appended];
}

/** The last occurrence of a flag wins. */
export function effectiveArg(section: RawObject, flag: string): unknown {
    return componentArgs(section).findLast(([name, value]) => name === flag && value !== undefined)?.[1];
}
