import { allFlagValues } from "../../model/machine/flags";
import type { Role } from "../../model/inputs";

/**
 * On 32-bit ARM, etcd exits immediately unless ETCD_UNSUPPORTED_ARCH is set (etcd 3.6, `checkSupportArch`; observed.md
 * 6). Returns the `k0s install` flag that sets it, for both systemd and OpenRC. The user's own value takes precedence.
 */
export function etcdArchitectureFlags(role: Role, arch: string, installFlags: readonly string[]): string[] {
    if (role === "worker" || arch !== UNSUPPORTED_ARCH) return [];
    const userEnvEntries = [...allFlagValues(installFlags, "--env"), ...allFlagValues(installFlags, "-e")];
    return userEnvEntries.some((value) => value.split("=", 1)[0] === OVERRIDE_VARIABLE)
        ? []
        : [`--env=${OVERRIDE_VARIABLE}=${UNSUPPORTED_ARCH}`];
}

const OVERRIDE_VARIABLE = "ETCD_UNSUPPORTED_ARCH";
/** The GOARCH of 32-bit ARM. etcd does support arm64. */
const UNSUPPORTED_ARCH = "arm";
