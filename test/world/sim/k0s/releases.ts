/** The etcd of k0s's releases (`embedded-bins/Makefile.variables`). */
import { objectOrEmpty } from "../../../../provider/model/raw-object";
import { isOlder } from "../../../../provider/model/k0s-version";
import type { NodeConfig } from "./node-config";

/** Each entry holds from its release on. Releases in between are left out if no rule tells them apart. */
const ETCD = [
    ["v1.32.2+k0s.0", "3.5.18"],
    ["v1.33.1+k0s.0", "3.5.21"],
    ["v1.33.8+k0s.1", "3.5.27"],
    ["v1.33.13+k0s.1", "3.5.33"],
    ["v1.34.1+k0s.0", "3.6.5"],
    ["v1.36.1+k0s.0", "3.6.14"],
    ["v1.37.0+k0s.0", "3.7.1"],
] as const;

export function etcdOf(k0sVersion: string): string {
    return ETCD.findLast(([first]) => !isOlder(k0sVersion, first))?.[1] ?? "3.5.17";
}

/** An entry of `extraArgs` that this release's etcd exits on. */
export function unknownEtcdFlag({ version, raw }: NodeConfig): string | undefined {
    const etcd = etcdOf(version);
    return Object.keys(objectOrEmpty(objectOrEmpty(raw.spec?.storage?.etcd)["extraArgs"])).find(
        (name) =>
            (name === "enable-v2" && !isOlder(etcd, "3.6.0")) ||
            (name.startsWith("experimental-") && !isOlder(etcd, "3.7.0")),
    );
}
