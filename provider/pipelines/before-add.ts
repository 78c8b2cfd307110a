import { checkCurrentDropIns, type NextK0s } from "../stages/files/drop-ins";
import { hasHook, runBeforeAdd } from "../stages/hooks";
import type { InstallContext } from "../stages/operation";
import { pipeline } from "./pipeline";

interface Installation {
    readonly k0s: NextK0s;
    /** Lists the paths that the installation overwrites or deletes before k0s starts. */
    readonly listReplacedPaths: () => readonly string[] | Promise<readonly string[]>;
    /** Throws if the hook has changed the host so that the operation needs a new plan. */
    readonly recheckHost?: () => Promise<void>;
    /** The earlier checks have skipped some drop-ins, so the check runs even without a hook. */
    readonly hasUncheckedDropIns?: true;
}

/** Runs `hooks.beforeAdd`, then checks the containerd drop-ins, which the hook may have created or corrected. */
export const runBeforeAddAndRecheck = pipeline(
    (host: InstallContext, { k0s, listReplacedPaths, recheckHost, hasUncheckedDropIns }: Installation) => [
        runBeforeAdd,
        recheckHost,
        (hasHook(host, "beforeAdd") || hasUncheckedDropIns) &&
            (async () => checkCurrentDropIns(host, k0s, await listReplacedPaths())),
    ],
);
