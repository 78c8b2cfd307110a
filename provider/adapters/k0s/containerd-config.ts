import { posix } from "node:path";
import type { RuntimeFeatures } from "../../model/machine/local-settings";
import { isObject, objectOrEmpty, type RawObject } from "../../model/raw-object";
import type { DropInSummary } from "../../model/versions/upgrade";

/** Drop-ins that k0s imports; it never writes there itself (k0s 1.27 and later). */
export const CONTAINERD_DROP_IN_DIR = "/etc/k0s/containerd.d";
/** k0s regenerates this file at every start, as long as its first line is `K0S_MANAGED_HEADER`. */
export const CONTAINERD_CONFIG = "/etc/k0s/containerd.toml";
/** The directories that containerd 2 searches for `hosts.toml` files if `config_path` is not set. */
export const DEFAULT_HOSTS_DIRECTORIES: readonly string[] = ["/etc/containerd/certs.d", "/etc/docker/certs.d"];

const K0S_MANAGED_HEADER = "# k0s_managed=true";
const FILE_KEYS = new Set(["ca", "client", "ca_file", "cert_file", "key_file"]);

/** The registry settings in a containerd configuration or a `hosts.toml`. */
export interface RegistrySettings {
    /** The line of a TOML syntax error. If set, the other fields are empty. */
    readonly syntaxErrorLine?: number;
    /** True if the file has a `registry` table or sets `config_path` to an absolute path. */
    readonly hasRegistries: boolean;
    /** Values of `config_path`. */
    readonly hostsDirectories: readonly string[];
    /** Certificates and keys; relative paths are made absolute with the file's directory. */
    readonly files: readonly string[];
}

/** `content` is the TOML of `file`. */
export async function parseRegistrySettings(file: string, content: string): Promise<RegistrySettings> {
    const settings = await parseToml(content);
    if (typeof settings === "number")
        return { syntaxErrorLine: settings, hasRegistries: false, hostsDirectories: [], files: [] };
    const allEntries = flattenEntries(settings);
    const stringsForKeys = (matchesKey: (key: string) => boolean): string[] =>
        allEntries.flatMap(([key, value]) => (matchesKey(key) ? flattenStrings(value) : []));
    const hostsDirectories = stringsForKeys((key) => key === "config_path")
        .flatMap((list) => list.split(":"))
        .filter((directory) => directory.startsWith("/"));
    const hasRegistryTable = allEntries.some(([key, value]) => key === "registry" && isObject(value));
    return {
        hasRegistries: hasRegistryTable || hostsDirectories.length > 0,
        hostsDirectories,
        files: stringsForKeys((key) => FILE_KEYS.has(key)).map((path) => posix.resolve(posix.dirname(file), path)),
    };
}

/** Reads the formats of containerd 1 and 2 alike. An invalid file enables nothing. */
export async function parseRuntimeFeatures(content: string): Promise<RuntimeFeatures> {
    const settings = await parseToml(content);
    const entries = typeof settings === "number" ? [] : flattenEntries(settings);
    return {
        handlers: entries.flatMap(([key, value]) => (key === "runtimes" ? Object.keys(objectOrEmpty(value)) : [])),
        enablesSelinux: entries.some(([key, value]) => key === "enable_selinux" && value === true),
    };
}

export async function summarizeDropIn(content: string): Promise<DropInSummary> {
    const settings = await parseToml(content);
    if (typeof settings === "number") return { syntaxErrorLine: settings, hasLegacyCriPlugin: false };
    const structure = withoutStringsAndComments(content);
    const syntaxErrorLine = findUnsupportedSyntax(structure);
    if (syntaxErrorLine !== undefined) return { syntaxErrorLine, hasLegacyCriPlugin: false };
    const hasLegacyCriPlugin = "io.containerd.grpc.v1.cri" in objectOrEmpty(settings["plugins"]);
    return { version: settings["version"], hasLegacyCriPlugin, lenientSyntax: findLenientSyntax(structure) };
}

/** Returns the top-level table, or the line of a syntax error. */
async function parseToml(content: string): Promise<RawObject | number> {
    const { parse, TomlError } = await import("smol-toml");
    try {
        return parse(content, { integersAsBigInt: true });
    } catch (error) {
        // Drop the parser's message: it quotes the file, which contains passwords in the legacy format.
        if (!(error instanceof TomlError)) throw error;
        return error.line;
    }
}

const STRING_OR_COMMENT = /"""(?:\\[^]|[^\\])*?"{3,5}|'''[^]*?'{3,5}|"(?:\\.|[^"\\])*"|'[^']*'|#.*/g;

/** Keeps only the line breaks of a valid document's strings and comments, and a backslash for an unsupported escape. */
function withoutStringsAndComments(content: string): string {
    return content.replace(STRING_OR_COMMENT, (token) => {
        const hasEscape = token.startsWith('"') && /\\[ex]/.test(token.replaceAll("\\\\", ""));
        return token.startsWith("#") ? "" : `${hasEscape ? "\\" : ""}"${token.replace(/[^\n]/g, "")}"`;
    });
}

/**
 * smol-toml accepts TOML 1.1, but k0s's parser (go-toml 1.9) rejects its escapes `\e` and `\x`, a trailing comma in an
 * inline table, and a time without seconds. Returns the line of the first such construct.
 */
function findUnsupportedSyntax(structure: string): number | undefined {
    const index = structure.search(/\\|,\s*\}|(?<![:+-])\d\d:\d\d(?!:)/);
    return index < 0 ? undefined : lineAt(structure, index);
}

/** The parser of containerd 2.3 (go-toml 2.3) also rejects a byte order mark, and line breaks in an inline table. */
function findLenientSyntax(structure: string): string | undefined {
    if (structure.startsWith("\ufeff")) return "a byte order mark";
    const openBrackets: string[] = [];
    // A string or an array in an inline table may have line breaks.
    for (const { 0: token, index } of structure.matchAll(/"\n*"|[[\]{}\n]/g)) {
        if (token === "[" || token === "{") openBrackets.push(token);
        else if (token === "]" || token === "}") openBrackets.pop();
        else if (token === "\n" && openBrackets.at(-1) === "{")
            return `a line break in an inline table (line ${lineAt(structure, index)})`;
    }
    return undefined;
}

function lineAt(text: string, index: number): number {
    return text.slice(0, index).split("\n").length;
}

export function isManagedByK0s(content: string): boolean {
    return content.split("\n", 1)[0]?.trim() === K0S_MANAGED_HEADER;
}

/** The entries of all nested tables. Iterative, because dotted keys can nest deeply enough to overflow the stack. */
function flattenEntries(settings: RawObject): (readonly [key: string, value: unknown])[] {
    const allEntries: (readonly [string, unknown])[] = [];
    const tables: unknown[] = [settings];
    for (const table of tables) {
        const entries = isObject(table) ? Object.entries(table) : [];
        allEntries.push(...entries);
        tables.push(...(Array.isArray(table) ? (table as unknown[]) : entries.map(([, value]) => value)));
    }
    return allEntries;
}

/** Flattens a string, or a list of strings and pairs. */
function flattenStrings(value: unknown): string[] {
    if (Array.isArray(value)) return value.flatMap(flattenStrings);
    return typeof value === "string" && value !== "" ? [value] : [];
}
