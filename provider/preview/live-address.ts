import type { NodeInputs } from "../model/inputs";
import { dryRunUnknownAddress } from "../operations/dry-run";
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
): Promise<void> {
    const { failed, warnings } = await dryRunUnknownAddress(
        run,
        withPreviewTimeouts(run.removalInputs(old)),
        old,
        inputs,
    );
    for (const warning of warnings) report.warn(warning);
    for (const { refusal } of failed) report.addRefusal(ADDRESS_SUBJECT, old.host, refusal, { earlierSteps: [] });
}
