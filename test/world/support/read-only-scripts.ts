/** The host scripts that only read. Any other script may change the host. */
export const READ_ONLY_SCRIPTS: ReadonlySet<string> = new Set([
    "probe",
    "volume-describe",
    "read-files",
    "exists",
    "describe-files",
    "list-files",
    "list-listeners",
    "service-state",
    "journal",
    "k0s-version",
    "sha256",
    "file-size",
    "unknown-names",
    "check-flags",
    "check-reset",
    "reboot-required",
]);
