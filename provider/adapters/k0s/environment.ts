import type { NodeKind } from "../../model/inputs";
import type { Init } from "./unit-file";

/**
 * Where the variables of the service are, for root alone: what a unit says itself, systemd tells every user of the machine.
 * The host probe looks for it beside our marker.
 */
export const ENVIRONMENT_PATH = "/etc/pulumi-mke/k0s.env";

/** A file that is not there starts k0s without it, which is better than no k0s. */
const DROP_IN = `[Service]\nEnvironmentFile=-${ENVIRONMENT_PATH}\n`;
const LINE = `set -a; [ ! -r ${ENVIRONMENT_PATH} ] || . ${ENVIRONMENT_PATH}; set +a\n`;

/** Where the service is told to read it: a drop-in of ours for systemd, for OpenRC its settings, which others write as well. */
export function referencePath(init: Init, role: NodeKind): string {
    return init === "systemd" ? `/etc/systemd/system/k0s${role}.service.d/pulumi-mke.conf` : `/etc/conf.d/k0s${role}`;
}

/** That file with our reference or without it; undefined: there is to be none. */
export function referenceAfter(init: Init, found: string | undefined, isWanted: boolean): string | undefined {
    if (init === "systemd") return isWanted ? DROP_IN : undefined;
    const others = (found ?? "").replace(LINE, "");
    if (!isWanted) return others === "" ? undefined : others;
    return `${others}${others === "" || others.endsWith("\n") ? "" : "\n"}${LINE}`;
}
