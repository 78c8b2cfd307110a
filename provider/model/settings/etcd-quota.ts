import { type SettingSources, declaredValuesOf } from "./values";

export const ETCD_QUOTA = "spec.storage.etcd.extraArgs.quota-backend-bytes";
const DEFAULT_QUOTA = 2 * 1024 ** 3;
/** The fraction of its quota at which the database counts as nearly full. */
const NEARLY_FULL_RATIO = 0.8;

/** A controller's quota in bytes. As in etcd, 0 selects the default and a negative value disables the quota. */
export function etcdQuotaOf(k0sConfig: unknown, environment?: unknown): number {
    const values = declaredValuesOf({ k0sConfig, environment });
    const quota = Number(values.get(ETCD_QUOTA) ?? values.get("environment.ETCD_QUOTA_BACKEND_BYTES")) || DEFAULT_QUOTA;
    return quota < 0 ? Infinity : quota;
}

export function isEtcdNearlyFull({ size, quota }: Readonly<Record<"size" | "quota", number>>): boolean {
    return size >= quota * NEARLY_FULL_RATIO;
}

/** One member that exceeds its quota makes the whole cluster read-only. `size` is that of the database. */
export function lowersQuotaTooFar(before: SettingSources, after: SettingSources, size = 0): boolean {
    const quota = etcdQuotaOf(after.k0sConfig, after.environment);
    return quota < etcdQuotaOf(before.k0sConfig, before.environment) && isEtcdNearlyFull({ size, quota });
}

export function sufficientQuotaFor(size: number): number {
    return 2 ** Math.ceil(Math.log2(size / NEARLY_FULL_RATIO + 1));
}
