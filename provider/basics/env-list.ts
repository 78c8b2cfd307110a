/** The entries of an environment variable, separated by commas or white space. */
export function readEnvList(name: string): string[] {
    return (process.env[name] ?? "").split(/[\s,]+/).filter((entry) => entry !== "");
}
