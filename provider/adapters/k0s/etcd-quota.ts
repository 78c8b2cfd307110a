import { objectAt } from "../../model/raw-object";
import { effectiveArg } from "../../model/settings/raw-args";

const QUOTA_FLAG = "quota-backend-bytes";
const DEFAULT_QUOTA = 2 * 1024 ** 3;

/**
 * etcd's quota in bytes, from a controller's k0s.yaml. As in etcd, 0 selects the default and a negative value disables
 * the quota.
 */
export function etcdQuotaOf(config: unknown): number {
    const quota = Number(effectiveArg(objectAt(config, "spec", "storage", "etcd"), QUOTA_FLAG)) || DEFAULT_QUOTA;
    return quota < 0 ? Infinity : quota;
}
