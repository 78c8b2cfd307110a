import type * as pulumi from "@pulumi/pulumi";
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join, sep } from "node:path";

const OWN_MODULES = join(realpathSync(join(__dirname, "..", "..")), "node_modules") + sep;

/**
 * The copy of `@pulumi/pulumi` that runs the user's program. Normally that is this package's peer dependency. With `npm
 * link`, however, the checkout has a second copy in its own `node_modules`, whose messages the engine connection
 * rejects. The SDK is then resolved from the program's directory, as Pulumi does.
 */
export const sdk = (usesPeerDependency() ? require("@pulumi/pulumi") : require(programSdkPath())) as typeof pulumi;

/** Loads a module of the same copy of the SDK. */
export function sdkModule(path: string): unknown {
    return createRequire(require.resolve(usesPeerDependency() ? "@pulumi/pulumi" : programSdkPath()))(`./${path}`);
}

function usesPeerDependency(): boolean {
    const own = resolved();
    return own !== undefined && !realpathSync(own).startsWith(OWN_MODULES);
}

/** Falls back to this package's copy if the program's directory has none. */
function programSdkPath(): string {
    return resolved({ paths: [process.cwd()] }) ?? "@pulumi/pulumi";
}

function resolved(options?: { paths: string[] }): string | undefined {
    try {
        return require.resolve("@pulumi/pulumi", options);
    } catch {
        return undefined;
    }
}
