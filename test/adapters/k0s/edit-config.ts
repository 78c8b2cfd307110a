import { applyConfigChange } from "../../../provider/adapters/k0s/config";
import type { RawObject } from "../../../provider/model/raw-object";

/** Returns a controller's k0s.yaml after `k0sConfig` has changed from `previous` to `desired`, in a cluster without workers. */
export function editConfig(
    text: string | undefined,
    cluster: { helperConfig: unknown; address: string },
    previous: readonly (RawObject | undefined)[],
    desired: RawObject | undefined,
): string {
    return applyConfigChange(
        text,
        { ...cluster, workerServers: [] },
        { lastGood: previous[0], attempted: previous.slice(1), desired, declarer: "cp" },
    ).content;
}
