import type { HostView } from "../adapters/host";
import { inheritableConfig } from "../adapters/k0s/config";
import { CONFIG_PATH } from "../adapters/k0s/paths";
import { parseK0sYaml, tryParseK0sYaml } from "../adapters/k0s/yaml";
import type { Deadline } from "../basics/deadline";
import { InvalidYaml } from "./unusable-helper";

const CONFIG_FLAG = /^(--config|-c)(=|$)/;

/** The content of /run/k0s/k0s.yaml, which exists while k0s runs. */
export interface RuntimeConfig {
    readonly spec?: {
        /** The effective configuration. */
        readonly nodeConfig?: unknown;
        readonly k0sVars?: { readonly StartupConfigPath?: string };
    };
}

/**
 * Reads the k0s.yaml that k0s was started with. If the file is missing and no `--config` flag names it, it counts as
 * empty, because k0s then uses its defaults (k0s 1.36.3, cfgvars.go).
 */
export async function readConfig(
    runtimeConfig: RuntimeConfig | undefined,
    args: readonly string[],
    read: (path: string) => Promise<unknown>,
): Promise<{ readonly config: unknown; readonly missingConfigPath?: string }> {
    const effectiveConfig = runtimeConfig?.spec?.nodeConfig;
    const path = runtimeConfig?.spec?.k0sVars?.StartupConfigPath;
    if (path === undefined || !path.startsWith("/")) return { config: effectiveConfig };
    const startupConfig = await read(path);
    const isExplicitPath = path !== CONFIG_PATH || namesConfig(args);
    if (startupConfig === undefined && isExplicitPath) return { config: effectiveConfig, missingConfigPath: path };
    return { config: inheritableConfig(startupConfig ?? {}, effectiveConfig) };
}

export function namesConfig(args: readonly string[]): boolean {
    return args.some((arg) => CONFIG_FLAG.test(arg));
}

/** Returns undefined if the file does not exist. The parser's error is withheld, because it would quote the file. */
export async function readYaml(host: HostView, path: string, deadline: Deadline): Promise<unknown> {
    const content = await host.readFile(path, deadline);
    if (content === undefined) return undefined;
    try {
        return parseK0sYaml(content.toString("utf8"));
    } catch {
        throw new InvalidYaml(path);
    }
}

/** Undefined if the file is missing or is not YAML, which the probe reports. */
export async function tryReadYaml(host: HostView, path: string, deadline: Deadline): Promise<unknown> {
    const content = await host.readFile(path, deadline);
    return content && tryParseK0sYaml(content.toString("utf8"));
}
