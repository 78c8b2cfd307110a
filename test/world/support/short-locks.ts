/** Preloaded into provider processes to shorten the lock's timing, so that the lock of a killed run expires quickly. */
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
