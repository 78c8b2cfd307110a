/** The etcd version that each k0s release embeds (from k0s's `embedded-bins/Makefile.variables`). */
import { objectOrEmpty } from "../../../../provider/model/raw-object";
import { isOlder } from "../../../../provider/model/versions/k0s-version";
import type { NodeConfig } from "./node-config";

/** Each entry applies from its k0s release onwards. Releases that no version rule distinguishes are omitted. */
const ETCD_BY_K0S_RELEASE = [
    ["v1.32.2+k0s.0", "3.5.18"],
    ["v1.33.1+k0s.0", "3.5.21"],
    ["v1.33.8+k0s.1", "3.5.27"],
    ["v1.33.13+k0s.1", "3.5.33"],
    ["v1.34.1+k0s.0", "3.6.5"],
    ["v1.36.1+k0s.0", "3.6.14"],
    ["v1.37.0+k0s.0", "3.7.1"],
    ["v1.37.4+k0s.0", "3.7.4"],
] as const;

export function embeddedEtcdVersion(k0sVersion: string): string {
    const [, etcdVersion = "3.5.17"] = ETCD_BY_K0S_RELEASE.findLast(([release]) => !isOlder(k0sVersion, release)) ?? [];
    return etcdVersion;
}

/** Returns the first flag in `extraArgs` that makes this release's etcd exit, if any. */
export function unknownEtcdFlag({ version, raw }: NodeConfig): string | undefined {
    const etcdVersion = embeddedEtcdVersion(version);
    const wasRemoved = (flag: string): boolean =>
        (flag === "enable-v2" && !isOlder(etcdVersion, "3.6.0")) ||
        (flag.startsWith("experimental-") && !isOlder(etcdVersion, "3.7.0"));
    const { extraArgs } = objectOrEmpty(raw.spec?.storage?.etcd);
    return Object.keys(objectOrEmpty(extraArgs)).find(wasRemoved);
}
