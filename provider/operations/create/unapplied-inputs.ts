import { formatMessage } from "../../basics/message";
import { unappliedInputDrift, type UnappliedInputs } from "../../decide/host/applied-inputs";
import type { Log } from "../../basics/log";
import { type NodeOutputs, withAddedDrift } from "../../state/outputs";

/**
 * Makes the next `up` apply what the program has changed since a create whose result was never saved. The adoption
 * must not restart k0s itself: after a lost state it runs on all nodes at once, and only updates take turns.
 */
export function deferUnappliedInputs(outs: NodeOutputs, { names, addedPaths }: UnappliedInputs, log: Log): NodeOutputs {
    log.warn(
        formatMessage({
            what: `an earlier run set this node up with other values of ${names.join(", ")}`,
            advice: "Run `pulumi up` again to apply the current values.",
        }),
    );
    // An update finds new files and new triggers only by comparing the inputs with the state.
    const appliedOuts: NodeOutputs = {
        ...outs,
        files: Object.fromEntries(Object.entries(outs.files).filter(([path]) => !addedPaths.includes(path))),
        ...(names.includes("restartTriggers") && { restartTriggers: [] }),
    };
    return names.map(unappliedInputDrift).reduce(withAddedDrift, appliedOuts);
}
