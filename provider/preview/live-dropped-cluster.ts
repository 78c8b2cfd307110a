/** Live preview of a bootstrap in a run that drops a cluster (safety.md 27). */
import { formatMessage } from "../basics/message";
import { refuseBootstrapBeside } from "../decide/inventory/dropped-cluster";
import { listedHostsOf } from "../inputs/controllers";
import type { NodeInputs } from "../model/inputs";
import { containsUnknown, isMissing, objectOrEmpty, type RawObject } from "../model/raw-object";
import { findDroppedCluster } from "../operations/bootstrap/dropped-cluster";
import { parseResourceId } from "../run/program";
import type { LivePreviewContext } from "./live-report";

/** A preview cannot wait for the rest of the program, because Pulumi checks one resource at a time. */
export async function checkDroppedCluster({ run, report }: LivePreviewContext, inputs: NodeInputs): Promise<void> {
    const dropped = await findDroppedCluster(run, inputs);
    if (dropped === undefined) return;
    const refusal = refuseBootstrapBeside(dropped);
    const evidence = "The update is refused, unless the program goes on to declare one of them.";
    if (dropped.isCertain) report.fail("the create", inputs.host, refusal);
    else report.warn(formatMessage({ ...refusal, evidence }));
}

/** True if the ticket is new, no listed controller exists yet, and no input refers to an existing cluster. */
export function bootstrapsOnNewMachines({ run }: LivePreviewContext, previewInputs: RawObject): boolean {
    const { adopt, cluster } = previewInputs;
    const { id, caFingerprint } = objectOrEmpty(cluster);
    const ticket = run.program.ticketOf(parseResourceId(previewInputs));
    return (
        (ticket === undefined || containsUnknown(ticket)) &&
        [previewInputs["host"], ...listedHostsOf(cluster)].every((host) => containsUnknown(host)) &&
        (adopt === "unmarked" || adopt === "never") &&
        isMissing(id) &&
        isMissing(caFingerprint)
    );
}
