/**
 * Parses the output of `scripts/sysinfo.sh`. It has k0s's text report, because the JSON one omits the reason of a check
 * that ended in an error. k0s refuses to start after an error, as after a rejection.
 */
import { CONTAINERD_DROP_IN_DIR } from "../k0s/containerd-config";

export interface RejectedCheck {
    readonly what: string;
    /** The file that the check reads, if any. */
    readonly path?: string | undefined;
}

const FAILED_CHECK = /^(?!.*\((?:pass\)|warning\b)).*(?: \(rejected\b|: error(?::|$))/;
const DROP_IN_CHECK = /^Containerd config snippet: ([^/]+?\.toml): /;
const FILES_BY_CHECK: Readonly<Record<string, string>> = {
    "Network resolver configuration": "/etc/resolv.conf",
    "Name resolution": "/etc/hosts",
};

/** Undefined if k0s has reached no verdict, as after a crash or a timeout. */
export function parseSysinfo(output: string): RejectedCheck[] | undefined {
    const lines = output
        .trim()
        .split("\n")
        .map((line) => line.trim());
    if (lines.at(-1) === "exit 0") return [];
    const failures = lines.filter((line) => FAILED_CHECK.test(line)).map(toRejectedCheck);
    return lines.includes("Error: sysinfo failed") && failures.length > 0 ? failures : undefined;
}

function toRejectedCheck(line: string): RejectedCheck {
    const dropIn = DROP_IN_CHECK.exec(line)?.[1];
    if (dropIn === undefined) return { what: line, path: FILES_BY_CHECK[line.split(":")[0] ?? ""] };
    // k0s's reason may quote the drop-in, which may hold passwords.
    const path = `${CONTAINERD_DROP_IN_DIR}/${dropIn}`;
    return { what: `${path} is not a valid containerd drop-in`, path };
}
