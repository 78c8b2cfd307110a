import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";

/** Members of every output that the SDK's types do not show. */
interface OutputInternals<T> {
    readonly isKnown: Promise<boolean>;
    promise(): Promise<T | undefined>;
    allResources(): Promise<ReadonlySet<pulumi.Resource>>;
}

export function internalsOf<T>(output: pulumi.Output<T>): OutputInternals<T> {
    return output as unknown as OutputInternals<T>;
}

/** True in a unit test that has called `setMocks`. */
export function isMocked(): boolean {
    return "mocks" in ((sdk.runtime.getMonitor() as object | undefined) ?? {});
}

/**
 * The SDK formats and keeps four stack traces for each output of a resource, 200 for a node, which only `PULUMI_DEBUG_PROMISE_LEAKS` shows.
 * The returned function ends the pause, and gives a stack trace to an error that was thrown during it.
 */
export function pauseStackTraces(): (error?: unknown) => void {
    if (process.env["PULUMI_DEBUG_PROMISE_LEAKS"]) return () => undefined;
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    return (error) => {
        Error.stackTraceLimit = limit;
        if (error instanceof Error) Error.captureStackTrace(error);
    };
}
