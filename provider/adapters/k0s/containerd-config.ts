import { posix } from "node:path";
import { isTree, type Tree } from "../tree";

/** Drop-ins that k0s imports; it never writes there itself (k0s 1.27 and later). */
export const DROP_INS = "/etc/k0s/containerd.d";
/** k0s regenerates this file at every start, as long as its first line is `MANAGED`. */
export const CONTAINERD_CONFIG = "/etc/k0s/containerd.toml";
/** The directories that containerd 2 searches for `hosts.toml` files if `config_path` is not set. */
export const DEFAULT_HOSTS_DIRECTORIES: readonly string[] = ["/etc/containerd/certs.d", "/etc/docker/certs.d"];

const MANAGED = "# k0s_managed=true";
const FILE_KEYS = new Set(["ca", "client", "ca_file", "cert_file", "key_file"]);

/** The registry settings in a containerd configuration or a `hosts.toml`. */
export interface RegistrySettings {
    /** The line of a TOML syntax error. If set, the other fields are empty. */
    readonly brokenAt?: number;
    /** True if the file has a `registry` table or sets `config_path` to an absolute path. */
    readonly hasRegistries: boolean;
    /** Values of `config_path`. */
    readonly hostsDirectories: readonly string[];
    /** Certificates and keys; relative paths are made absolute with the file's directory. */
    readonly files: readonly string[];
}

/** `content` is the TOML of `file`. */
export async function registrySettings(file: string, content: string): Promise<RegistrySettings> {
    const { parse, TomlError } = await import("smol-toml");
    try {
        return settingsIn(file, parse(content, { integersAsBigInt: "asNeeded" }));
    } catch (error) {
        // Drop the parser's message: it quotes the file, which contains passwords in the legacy format.
        if (!(error instanceof TomlError)) throw error;
        return { brokenAt: error.line, hasRegistries: false, hostsDirectories: [], files: [] };
    }
}

function settingsIn(file: string, settings: Tree): RegistrySettings {
    const found = assignments(settings);
    const named = (isMeant: (key: string) => boolean): string[] =>
        found.flatMap(([key, value]) => (isMeant(key) ? strings(value) : []));
    const hostsDirectories = named((key) => key === "config_path")
        .flatMap((list) => list.split(":"))
        .filter((directory) => directory.startsWith("/"));
    const hasTable = found.some(([key, value]) => key === "registry" && isTree(value));
    return {
        hasRegistries: hasTable || hostsDirectories.length > 0,
        hostsDirectories,
        files: named((key) => FILE_KEYS.has(key)).map((path) => posix.resolve(posix.dirname(file), path)),
    };
}

export function isManagedByK0s(content: string): boolean {
    return content.split("\n", 1)[0]?.trim() === MANAGED;
}

/** The entries of all nested tables. Iterative, because dotted keys can nest deeply enough to overflow the stack. */
function assignments(settings: Tree): (readonly [key: string, value: unknown])[] {
    const found: (readonly [string, unknown])[] = [];
    const tables: unknown[] = [settings];
    for (const table of tables) {
        const entries = isTree(table) ? Object.entries(table) : [];
        found.push(...entries);
        tables.push(...(Array.isArray(table) ? (table as unknown[]) : entries.map(([, value]) => value)));
    }
    return found;
}

/** Flattens a string, or a list of strings and pairs. */
function strings(value: unknown): string[] {
    if (Array.isArray(value)) return value.flatMap(strings);
    return typeof value === "string" && value !== "" ? [value] : [];
}
