import { externalServerOf } from "../adapters/k0s/api-address";
import { virtualAddressesOf } from "../adapters/k0s/network";
import { readEnvList } from "../basics/env-list";
import { refuse } from "../decide/plans/refusal";
import {
    ADDRESS_CHANGE_ADVICE,
    describeWorkersLeftBehind,
    mayLeaveWorkersBehind,
} from "../decide/settings/address-change";
import type { NodeInputs } from "../model/inputs";
import { ALLOW_SETTINGS_ENV } from "../model/settings/table";
import { withDryRun } from "../operations/dry-run";
import type { NodeOutputs } from "../state/outputs";
import { withPreviewTimeouts } from "./live-inputs";
import type { LivePreviewContext } from "./live-report";

export const ADDRESS_SUBJECT = "the new external address";

/**
 * Checks an unknown external address for a controller that is replaced. The join's own check needs that address and the
 * new machine. Once `pulumi up` has both, the old load balancer is already due for deletion.
 */
export async function checkUnknownAddress(
    { run, report }: LivePreviewContext,
    inputs: NodeInputs,
    old: NodeOutputs,
): Promise<boolean> {
    const what = await withDryRun(run, withPreviewTimeouts(run.removalInputs(old)), old, {
        use: ({ facts }, { cluster: { config } }) =>
            describeWorkersLeftBehind(facts.cluster, {
                from: externalServerOf(config),
                to: undefined,
                virtualAddresses: virtualAddressesOf(config),
            }),
    });
    if (what === undefined) return true;
    const refusal = { ...refuse(what, [], "k0s-settings"), advice: ADDRESS_CHANGE_ADVICE };
    if (mayLeaveWorkersBehind(inputs, readEnvList(ALLOW_SETTINGS_ENV))) report.warn(what);
    else report.addRefusal(ADDRESS_SUBJECT, old.host, refusal, { earlierSteps: [] });
    return true;
}
