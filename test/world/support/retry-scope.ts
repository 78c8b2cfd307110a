import { silentLog } from "../../../provider/basics/log";
import type { RetryScope } from "../../../provider/basics/retry-scope";
import { RetryWindow } from "../../../provider/basics/retry-window";

/** The scope of an operation that has begun its changes, and so waits for every outage. */
export function testRetryScope(overrides: Partial<RetryScope> = {}): RetryScope {
    const window = new RetryWindow();
    return {
        log: silentLog,
        window: () => window,
        isCancelled: () => false,
        mayCauseOutage: () => false,
        canStartOver: () => false,
        interruptedCommands: new Map(),
        ...overrides,
    };
}
