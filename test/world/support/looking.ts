/** Programs that only look at a host; every other one may change something there. */
export const LOOKING: ReadonlySet<string> = new Set([
    "probe",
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
