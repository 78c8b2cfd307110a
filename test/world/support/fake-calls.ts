/** Records the method calls that fakes receive. */
import { Deadline } from "../../../provider/basics/deadline";

/** The calls to all fakes of one test, in order. Example: `c3 service start controller`. */
export type Calls = string[];

type Method = (...args: never[]) => unknown;

/** Custom argument formatters by method name, used to omit secret or irrelevant arguments. */
export type Formatters<T> = {
    readonly [K in keyof T]?: T[K] extends Method ? (...args: Parameters<T[K]>) => string : never;
};

/** Wraps each method of `defaults`. A wrapper appends a line to `calls`, then runs the override or else the default. */
export function recordCalls<T extends object>(
    name: string,
    calls: Calls,
    defaults: T,
    overrides: Partial<T>,
    formatters: Formatters<T> = {},
): T {
    const fake = { ...defaults };
    for (const method of Object.keys(defaults) as (keyof T & string)[]) {
        if (typeof defaults[method] !== "function") continue;
        const format = formatters[method] as ((...args: never[]) => string) | undefined;
        const wrapper: Method = (...args) => {
            calls.push(`${name} ${method} ${(format ?? formatArguments)(...args)}`.trim());
            const implementation = (overrides[method] ?? defaults[method]) as Method;
            return implementation(...args);
        };
        Object.assign(fake, { [method]: wrapper });
    }
    return fake;
}

/** The default formatter. It omits deadlines, which differ between runs. */
function formatArguments(...args: unknown[]): string {
    const stableArguments = args.filter((value) => !(value instanceof Deadline));
    return stableArguments.map(formatArgument).join(" ");
}

function formatArgument(value: unknown): string {
    if (typeof value === "string" || typeof value === "number") return String(value);
    if (typeof value === "bigint") return value.toString(16);
    return JSON.stringify(value);
}

export function callsStartingWith(calls: Calls, ...prefixes: readonly string[]): string[] {
    return calls.filter((call) => prefixes.some((prefix) => call.startsWith(prefix)));
}
