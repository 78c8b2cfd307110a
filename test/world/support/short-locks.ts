/**
 * Preloaded into provider processes. The provider's locks are Kubernetes Leases, and this shortens their timing so that
 * the locks of a killed run expire quickly.
 */
import { DEFAULT_TIMING } from "../../../provider/lock/timing";

const SHORT_TIMING = {
    durationSeconds: 8,
    renewIntervalMs: 2000,
    retryIntervalMs: 200,
    pollIntervalMs: 200,
    expiryMarginMs: 1500,
};

if (process.argv[1]?.includes("cmd/dynamic-provider")) Object.assign(DEFAULT_TIMING, SHORT_TIMING);

/** The path of this module, for the `preload` option of `Engine`. */
export const SHORT_LOCKS = __filename;
