import { DEFAULT_TIMING } from "../../../provider/lock/timing";

/** What is put before a provider process, so that the lock of a killed one need not be waited for so long. */
const SHORT = {
    durationSeconds: 8,
    renewIntervalMs: 2000,
    retryIntervalMs: 200,
    pollIntervalMs: 200,
    expiryMarginMs: 1500,
};

if (process.argv[1]?.includes("cmd/dynamic-provider")) Object.assign(DEFAULT_TIMING, SHORT);

/** To put before provider processes (`preload` of an engine). */
export const SHORT_LOCKS = __filename;
