/** The pre-flight checks of k0s, which it runs at each start and for `k0s sysinfo`. */
import { posix } from "node:path";
import type { SimHost } from "../model/host";
import { listDropIns } from "./containerd";

/**
 * Returns the report's line for each rejection. For a kubelet, k0s rejects cgroup v1 from 1.35, containerd drop-ins in
 * format version 2 from 1.36, and a resolv.conf without a name server from 1.37. A host without that file stands for
 * one whose resolver works.
 */
export function listRejectedChecks({ files, options }: SimHost, version: string, hasKubelet: boolean): string[] {
    if (!hasKubelet) return [];
    const minor = Number(version.split(".")[1]);
    const lines: string[] = [];
    if (minor >= 37 && files.text("/etc/resolv.conf")?.includes("nameserver") === false)
        lines.push("Network resolver configuration: connection refused (rejected: no nameservers configured)");
    for (const path of minor >= 36 ? listDropIns(files) : [])
        if (/^version = 2\b/m.test(files.text(path) ?? ""))
            lines.push(
                `  Containerd config snippet: ${posix.basename(path)}: ${path} (rejected: unsupported configuration version: expected 3, got 2)`,
            );
    if (minor >= 35 && options.cgroup === 1)
        lines.push("  Control Groups: version 1 (rejected: cgroup v1 is not supported)");
    return lines;
}
