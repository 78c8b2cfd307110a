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
