import type { NodeKind } from "../../model/inputs";
import type { InitSystem } from "./unit-file";

/**
 * The service's environment file, readable only by root. systemd would show variables in the unit itself to every local
 * user. `probe.sh` expects this file next to the marker.
 */
export const ENVIRONMENT_PATH = "/etc/pulumi-mke/k0s.env";

/** The `-` prefix makes the file optional, because running k0s without its variables is better than not running it. */
const SYSTEMD_DROP_IN = `[Service]\nEnvironmentFile=-${ENVIRONMENT_PATH}\n`;
const OPENRC_SOURCE_LINE = `set -a; [ ! -r ${ENVIRONMENT_PATH} ] || . ${ENVIRONMENT_PATH}; set +a\n`;

/**
 * The file that makes the service load its environment: a dedicated systemd drop-in, or OpenRC's settings, which other
 * tools also edit.
 */
export function envLoaderPath(init: InitSystem, role: NodeKind): string {
    return init === "systemd" ? `/etc/systemd/system/k0s${role}.service.d/pulumi-mke.conf` : `/etc/conf.d/k0s${role}`;
}

/**
 * The new content of the file at `envLoaderPath`, with or without the line that loads the environment file. Undefined
 * means that the file should not exist.
 */
export function renderEnvLoader(
    init: InitSystem,
    currentContent: string | undefined,
    shouldLoadEnv: boolean,
): string | undefined {
    if (init === "systemd") return shouldLoadEnv ? SYSTEMD_DROP_IN : undefined;
    const otherLines = (currentContent ?? "").replace(OPENRC_SOURCE_LINE, "");
    if (!shouldLoadEnv) return otherLines === "" ? undefined : otherLines;
    return `${otherLines}${otherLines === "" || otherLines.endsWith("\n") ? "" : "\n"}${OPENRC_SOURCE_LINE}`;
}
