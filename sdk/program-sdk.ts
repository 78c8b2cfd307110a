import type * as pulumi from "@pulumi/pulumi";
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join, sep } from "node:path";

const PACKAGE_NODE_MODULES = join(realpathSync(join(__dirname, "..", "..")), "node_modules") + sep;

/**
 * The copy of `@pulumi/pulumi` that runs the user's program. Normally that is this package's peer dependency. With `npm
 * link`, however, the checkout has a second copy in its own `node_modules`, whose messages the engine connection
 * rejects. The SDK is then resolved from the program's directory, as Pulumi does.
 */
export const sdk = (usesPeerDependency() ? require("@pulumi/pulumi") : require(programSdkPath())) as typeof pulumi;

/** Loads a module of the same copy of the SDK. */
export function loadSdkModule(path: string): unknown {
    return sdkRequire()(`./${path}`);
}

/** Loads modules as that copy of the SDK does, including its dependencies. */
export function sdkRequire(): (name: string) => unknown {
    return createRequire(require.resolve(usesPeerDependency() ? "@pulumi/pulumi" : programSdkPath()));
}

function usesPeerDependency(): boolean {
    const sdkPath = tryResolveSdk();
    return sdkPath !== undefined && !realpathSync(sdkPath).startsWith(PACKAGE_NODE_MODULES);
}

/** Falls back to this package's copy if the program's directory has none. */
function programSdkPath(): string {
    return tryResolveSdk({ paths: [process.cwd()] }) ?? "@pulumi/pulumi";
}

function tryResolveSdk(options?: { paths: string[] }): string | undefined {
    try {
        return require.resolve("@pulumi/pulumi", options);
    } catch {
        return undefined;
    }
}
