/** Caches the results of a pure function for the life of the process. Callers must not change a result. */
export function memoized<A extends readonly (string | number)[], R>(compute: (...args: A) => R): (...args: A) => R {
    const results = new Map<unknown, R>();
    return (...args) => {
        const key = args.length === 1 ? args[0] : args.join("\0");
        if (!results.has(key)) results.set(key, compute(...args));
        return results.get(key) as R;
    };
}
