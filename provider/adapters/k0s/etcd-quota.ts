import { objectOrEmpty, objectAt } from "../../model/raw-object";
import { parseRawArgs } from "../../model/raw-args";

const QUOTA_FLAG = "quota-backend-bytes";
const DEFAULT_QUOTA = 2 * 1024 ** 3;

/**
 * etcd's quota in bytes, from a controller's k0s.yaml. As in etcd, 0 selects the default and a negative value disables
 * the quota.
 */
export function etcdQuotaOf(config: unknown): number {
    const { extraArgs, rawArgs } = objectAt(config, "spec", "storage", "etcd");
    const quotaArgs = parseRawArgs(rawArgs).filter(({ name }) => name === QUOTA_FLAG);
    const quota = Number(quotaArgs.at(-1)?.value ?? objectOrEmpty(extraArgs)[QUOTA_FLAG]) || DEFAULT_QUOTA;
    return quota < 0 ? Infinity : quota;
}
