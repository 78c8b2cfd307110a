/** Records the method calls that fakes receive. */

/** The calls to all fakes of one test, in order. Example: `c3 service start controller`. */
export type Calls = string[];

type Method = (...args: never[]) => unknown;

/** Custom argument formatters by method name, used to omit secret or irrelevant arguments. */
export type Formatters<T> = {
    readonly [K in keyof T]?: T[K] extends Method ? (...args: Parameters<T[K]>) => string : never;
};

/** Wraps each method of `defaults` so that it appends a line to `calls`, then runs its override or else the default. */
export function recordCalls<T extends object>(
    name: string,
    calls: Calls,
    defaults: T,
    overrides: Partial<T>,
    formatters: Formatters<T> = {},
): T {
    const wrapped = Object.entries(defaults).map(([method, value]): [string, unknown] => {
        if (typeof value !== "function") return [method, value];
        return [
            method,
            (...args: never[]): unknown => {
                const format = formatters[method as keyof T] as ((...args: never[]) => string) | undefined;
                const text = format === undefined ? args.map(formatArgument).join(" ") : format(...args);
                calls.push(`${name} ${method} ${text}`.trim());
                const implementation = (overrides[method as keyof T] ?? value) as Method;
                return implementation(...args);
            },
        ];
    });
    return Object.fromEntries(wrapped) as T;
}

function formatArgument(value: unknown): string {
    if (typeof value === "string" || typeof value === "number") return String(value);
    if (typeof value === "bigint") return value.toString(16);
    return JSON.stringify(value);
}

/** Returns the calls that start with one of the prefixes. */
export function callsStartingWith(calls: Calls, ...prefixes: readonly string[]): string[] {
    return calls.filter((call) => prefixes.some((prefix) => call.startsWith(prefix)));
}
