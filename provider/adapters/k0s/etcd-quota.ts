import { treeOf } from "../tree";
import { rawArgsIn } from "../../model/raw-args";

const FLAG = "quota-backend-bytes";
const DEFAULT_QUOTA = 2 * 1024 ** 3;

/**
 * etcd's quota in bytes, from a controller's k0s.yaml. As in etcd, 0 selects the default and a negative value disables
 * the quota.
 */
export function etcdQuotaOf(config: unknown): number {
    const { extraArgs, rawArgs } = treeOf(treeOf(treeOf(treeOf(config)["spec"])["storage"])["etcd"]);
    const raw = rawArgsIn(rawArgs).filter(({ name }) => name === FLAG);
    const quota = Number(raw.at(-1)?.value ?? treeOf(extraArgs)[FLAG]) || DEFAULT_QUOTA;
    return quota < 0 ? Infinity : quota;
}
