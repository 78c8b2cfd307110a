/** What the Pulumi CLI was asked to do. The CLI reads `PULUMI_OPTION_*` variables first, and then its arguments. */

export interface PulumiCommand {
    /** Undefined if the arguments are unknown. The other fields then hold only what the variables set. */
    readonly name: "up" | "preview" | "destroy" | "refresh" | "import" | "watch" | undefined;
    /** URNs, which may have the wildcards `*` and `**`. */
    readonly targets: readonly string[];
    readonly includesDependents: boolean;
    readonly excludes: readonly string[];
    readonly excludesDependents?: true;
    readonly excludesProtected: boolean;
    readonly ignoresProtect: boolean;
}

type Name = NonNullable<PulumiCommand["name"]>;

const NAMES = new Map<string, Name>([
    ...(["up", "preview", "destroy", "refresh", "import", "watch"] as const).map((name) => [name, name] as const),
    ["update", "up"],
    ["pre", "preview"],
    ["down", "destroy"],
    ["dn", "destroy"],
]);

/** The commands that have each flag. The others ignore its variable. */
const COMMANDS_BY_FLAG = {
    target: ["up", "preview", "destroy", "refresh"],
    "target-replace": ["up", "preview"],
    "target-dependents": ["up", "preview", "destroy", "refresh"],
    exclude: ["up", "preview", "destroy", "refresh"],
    "exclude-dependents": ["up", "preview", "refresh"],
    "exclude-protected": ["destroy"],
    "ignore-protect": ["up", "preview", "destroy"],
} satisfies Record<string, Name[]>;

type Flag = keyof typeof COMMANDS_BY_FLAG;

/** The short flags that require a value. That of `-r` is optional, and so must follow a `=`. */
const LONG_NAMES: Readonly<Record<string, string>> = {
    t: "target",
    x: "exclude",
    s: "stack",
    m: "message",
    c: "config",
    C: "cwd",
    p: "parallel",
    v: "verbose",
};

/** These take the next argument as their value, whatever it looks like. */
const FLAGS_WITH_VALUE = new Set([
    ...Object.values(LONG_NAMES),
    ...`target-replace replace config-file override-env secrets-provider policy-pack policy-pack-config plan save-plan
        import-file output event-log client exec-kind exec-agent color tracing tracing-header otel-traces profiling
        memprofilerate`.split(/\s+/),
]);

export function parsePulumiCommand(
    args: readonly string[] | undefined,
    env: Readonly<Record<string, string | undefined>>,
): PulumiCommand {
    const { name, flags } = parseArguments(args ?? []);
    const variableOf = (flag: Flag): string =>
        name === undefined || COMMANDS_BY_FLAG[flag].some((command) => command === name)
            ? (env[`PULUMI_OPTION_${flag.toUpperCase().replaceAll("-", "_")}`] ?? "")
            : "";
    const argumentsOf = (flag: Flag) => flags.filter((one) => one.flag === flag).map(({ value }) => value ?? "true");
    const listOf = (flag: Flag): string[] => [...parseCsvLine(variableOf(flag)), ...argumentsOf(flag)];
    const isSet = (flag: Flag): boolean => {
        const last = argumentsOf(flag).at(-1);
        return last === undefined ? /^(1|true)$/i.test(variableOf(flag)) : /^(1|t|true)$/i.test(last);
    };
    return {
        name,
        targets: [...listOf("target"), ...listOf("target-replace")],
        includesDependents: isSet("target-dependents"),
        excludes: listOf("exclude"),
        ...(isSet("exclude-dependents") && { excludesDependents: true }),
        excludesProtected: isSet("exclude-protected"),
        ignoresProtect: isSet("ignore-protect"),
    };
}

/** The value of `--stack`. */
export function parseStackFlag(args: readonly string[]): string | undefined {
    return parseArguments(args).flags.findLast(({ flag }) => flag === "stack")?.value;
}

/** Whether Pulumi may skip some resources. Without a `name`, false proves nothing. */
export function isTargeted({ targets, excludes, excludesProtected }: PulumiCommand): boolean {
    return targets.length > 0 || excludes.length > 0 || excludesProtected;
}

interface ParsedFlag {
    readonly flag: string;
    value: string | undefined;
}

function parseArguments(args: readonly string[]): { name: Name | undefined; flags: ParsedFlag[] } {
    const flags: ParsedFlag[] = [];
    let name: Name | undefined;
    const rest = [...args];
    // A `--` does not end the flags: these commands take no operands, so it is part of a message that `ps` has split.
    for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
        const previous = flags.at(-1);
        if (/^-./.test(word)) {
            const { flag, value } = parseFlag(word);
            flags.push({ flag, value: value ?? (FLAGS_WITH_VALUE.has(flag) ? rest.shift() : undefined) });
        } else if (name === undefined) {
            // Other words that precede the command belong to the CLI's path.
            name = NAMES.get(word);
        } else if (previous?.value !== undefined && FLAGS_WITH_VALUE.has(previous.flag)) {
            // `ps` splits a value at its spaces.
            previous.value += ` ${word}`;
        }
    }
    return { name, flags };
}

/** In a group of short flags, such as `-yt`, only the last can have a value. */
function parseFlag(word: string): ParsedFlag {
    const long = /^--([^=]*)(?:=(.*))?$/s.exec(word);
    if (long) return { flag: long[1] ?? "", value: long[2] };
    const short = new RegExp(`^-[^=]*?([${Object.keys(LONG_NAMES).join("")}])(?:=?(.+))?$`, "s").exec(word);
    return { flag: LONG_NAMES[short?.[1] ?? ""] ?? "", value: short?.[2] };
}

/** The CLI splits the variable of a list as a line of CSV. If that is malformed, it is one value. */
function parseCsvLine(text: string): string[] {
    if (text === "") return [];
    const fields = [...text.matchAll(/(?:"((?:[^"]|"")*)"|([^",\r\n]*))(,|\r?\n|$)/gy)];
    const end = fields.findIndex((field) => field[3] !== ",");
    if (end < 0) return [text];
    return fields.slice(0, end + 1).map(([, quoted, plain = ""]) => quoted?.replaceAll('""', '"') ?? plain);
}
